package main

import (
	"log"
	"os"
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

// The tests name files relative to the repository root.
func TestMain(m *testing.M) {
	testenv.Parallel(4)
	root, err := binaries.Root()
	if err == nil {
		err = os.Chdir(root)
	}
	if err != nil {
		log.Fatal(err)
	}
	defer binaries.Remove()
	m.Run()
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	testenv.Must(t, err)
	return string(text)
}

// products builds both programs. It also reads the sources and pages, so that go test drops a cached result when they change.
func products(t *testing.T) binaries.Paths {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real processes")
	}
	repositoryFiles(t, ".go", ".md")
	programs, err := binaries.Build()
	testenv.Must(t, err)
	return programs
}

func TestReferenceIsCurrent(t *testing.T) {
	products(t)
	for page, generate := range generators {
		text, err := generate()
		testenv.Must(t, err)
		if read(t, page) != banner+text {
			t.Errorf("%s is out of date: run %s", page, regenerate)
		}
	}
}
