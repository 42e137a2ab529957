package main

import (
	"bytes"
	"os"
	"testing"

	"lockstep/testkit/testenv"
)

func TestRegistryIsCurrent(t *testing.T) {
	t.Chdir("..")
	for _, pkg := range packages {
		want, err := generate(pkg)
		testenv.Must(t, err)
		if got, _ := os.ReadFile(pkg + "_gen.go"); !bytes.Equal(got, want) {
			t.Errorf("%s_gen.go is stale; run go generate ./actors/internal/codec", pkg)
		}
	}
}
