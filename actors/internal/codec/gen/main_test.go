package main

import (
	"bytes"
	"os"
	"testing"
)

func TestRegistryIsCurrent(t *testing.T) {
	t.Chdir("..")
	for _, pkg := range packages {
		want, err := generate(pkg)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(pkg + "_gen.go"); !bytes.Equal(got, want) {
			t.Errorf("%s_gen.go is stale; run go generate ./actors/internal/codec", pkg)
		}
	}
}
