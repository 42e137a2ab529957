//go:build ignore

package main

import (
	"log"
	"os"
	"path/filepath"

	"lockstep/testkit/rules"
)

func main() {
	const root = "../.."
	all, err := rules.Find(root)
	if err != nil {
		log.Fatal(err)
	}
	for name, text := range rules.Generate(all) {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
			log.Fatal(err)
		}
	}
}
