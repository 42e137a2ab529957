package pair

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

// The cgroup consists of plain files, which only this clusterd sees in its own mount namespace.
func TestCgroupMemoryLimitIsRespected(t *testing.T) {
	t.Parallel()
	testenv.Tool(t, "unshare")
	dir := t.TempDir()
	const enter = `exec unshare --map-root-user --mount sh -ec 'for f in cgroup mountinfo; do mount --bind "$0/$f" /proc/$$/$f; done; exec "$@"' `
	for name, text := range map[string]string{
		"memory.max": "1000000000\n", "cgroup": "0::/\n", "mountinfo": "1 0 0:1 / " + dir + " rw - cgroup2 cgroup2 rw\n",
		"clusterd": "#!/bin/sh\nunset GOMEMLIMIT\n" + enter + dir + " " + site.Products(t).Clusterd + ` "$@"` + "\n",
	} {
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	if output, err := exec.Command("sh", "-c", enter+dir+" true").CombinedOutput(); err != nil {
		testenv.Lacks(t, "no mount namespaces here: %v: %s", err, output)
	}
	d := site.Start(t, process.Spec{Cluster: "east", Brokers: 1, Binary: filepath.Join(dir, "clusterd")})
	if limit := d.Metric(t, "go_gc_gomemlimit_bytes"); limit != 900e6 {
		t.Errorf("Go's memory limit is %v in a cgroup of 1 GB", limit)
	}
}
