package tidy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/protocol"
	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

// The programs and packages take their number from protocol.Release. These files have to repeat it.
func TestFilesNameThisRelease(t *testing.T) {
	root, err := binaries.Root()
	testenv.Must(t, err)
	for path, want := range map[string]string{
		"clusterd/deploy/helm/lockstep/Chart.yaml": "\nversion: " + protocol.Release + ".",
		"clusterd/deploy/helm/trial/Chart.yaml":    "\nversion: " + protocol.Release + ".",
		"docs/install.md":                          "`v" + protocol.Release + ".",
		"docs/upgrades.md":                         "| " + protocol.Release + " | This one |",
	} {
		text, err := os.ReadFile(filepath.Join(root, path))
		testenv.Must(t, err)
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: update it to release %s", path, want, protocol.Release)
		}
	}
}
