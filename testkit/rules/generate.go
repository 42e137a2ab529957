package rules

//go:generate go run generate_main.go

import (
	"fmt"
	"path"
)

const generatedHeader = `// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package %s

import "lockstep/actors/core/rules"

`

// Generate returns the files that turn the constants of each rules.go into variables under the build tag mutants, by
// path below the tree's root.
func Generate(all []Rule) map[string]string {
	files := map[string]string{}
	for _, r := range all {
		name := path.Join(r.Package, "rules_gen.go")
		if files[name] == "" {
			files[name] = fmt.Sprintf(generatedHeader, path.Base(r.Package))
		}
		files[name] += fmt.Sprintf("var %s = rules.Kept(%q)\n", r.Switch, r.Ruling+" "+r.Switch)
	}
	return files
}
