package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/clusterd/process"
)

func TestEveryCommandFindsVolumesOfAnyName(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "dc1"}, process.Spec{Cluster: "dc2"}, 1)
	east.mustProduce(t, "orders", 0, "at both sites")
	west.mustCLI(t, "--stop", "--mirror", "dr", "--topics", "orders", "--wait")
	west.mustProduce(t, "orders", 0, "only at west")
	west.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders", "--sync", "--accept-source", "--wait")
	mustStop(t, west)
	parent := t.TempDir()
	for i, name := range []string{"a", "b", "c"} {
		noError(t, os.Rename(filepath.Join(west.Dir, fmt.Sprint("broker-", i+1)), filepath.Join(parent, name)))
	}
	last := filepath.Join(parent, "c")
	for _, c := range []struct{ command, want string }{
		{"journal quarantine", "intact"},
		{"journal quarantine --records", "only at west"},
		{"journal verify --json", last},
		{"journal dump --stream control/mirror", last},
		{"journal rebuild", last},
		{"audit history", "dc2"},
		{"journal forget-volume --broker 3", "2 volumes remain"},
	} {
		if strings.Contains(c.command, "forget-volume") {
			noError(t, os.RemoveAll(last))
		}
		on := func(dir string) []string { return append(strings.Fields(c.command), "--data-dir", dir) }
		wantExit(t, 0, on(parent), c.want)
		for _, dir := range []string{t.TempDir(), west.Dir} {
			wantExit(t, 1, on(dir), "no readable journal")
		}
	}
}
