// Grafana checks a dashboard against Grafana's own model of it. Unknown fields and wrong types are errors.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

func main() {
	plugins.RegisterDefaultPlugins()
	text, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var d dashboard.Dashboard
	for _, err := range []error{d.UnmarshalJSONStrict(text), d.Validate()} {
		if err != nil && err.Error() != "" { // the SDK can return an empty list of errors
			log.Fatal(err)
		}
	}
	fmt.Println(len(d.Panels), "panels fit Grafana's schema")
}
