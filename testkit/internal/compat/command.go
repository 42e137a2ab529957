// Package compat checks the working tree against a release built from git history: stored data, mirroring
// between versions, command lines and the Go API.
package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

// Command is `testkit compat`.
type Command struct {
	Release string   `default:"e64aebd" help:"Git commit or tag of the release to compare with."`
	Checks  []string `default:"flags,api,upgrade,mixed,nats" enum:"flags,api,upgrade,mixed,nats,nodes" help:"Checks to run: ${enum}."`
}

// build is a source tree and the binaries built from it.
type build struct {
	binaries.Paths
	source string
}

var checks = map[string]func(t dc.T, released, current build){
	"flags":   checkFlags,
	"api":     checkAPI,
	"upgrade": checkUpgrade,
	"mixed":   checkMixedVersions,
	"nats":    checkNATS,
	"nodes":   checkMultiNodeSource,
}

// Run runs every selected check, even after one has failed.
func (c *Command) Run() error {
	root, err := binaries.Root()
	if err != nil {
		return err
	}
	defer binaries.Remove()
	return dc.Do("compat", func(job *dc.Job) {
		job.Logf("building %s and the working tree", c.Release)
		released, current := buildRelease(job, root, c.Release), build{dc.Products(job), root}
		for _, name := range c.Checks {
			if err := dc.Do("compat-"+name, func(check *dc.Job) { checks[name](check, released, current) }); err != nil {
				job.Errorf("%s: %v", name, err)
				continue
			}
			job.Logf("%s: ok", name)
		}
	})
}

func buildRelease(t dc.T, root, release string) build {
	source, bin := t.TempDir(), t.TempDir()
	archive := filepath.Join(bin, "source.tar")
	if out, code := dc.Command(t, "git", "-C", root, "archive", "-o", archive, "--end-of-options", release); code != 0 {
		t.Fatalf("cannot read release %q from git history (in a shallow clone, run git fetch --unshallow): %s", release, out)
	}
	run(t, source, "tar", "-xf", archive)
	// With -trimpath the build cache is reused although the directory is new each time.
	run(t, source, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", bin, "./clusterd", "./cli")
	return build{binaries.Paths{Clusterd: filepath.Join(bin, "clusterd"), Clusterctl: filepath.Join(bin, "cli")}, source}
}

// run returns the standard output of a command that must succeed. An empty dir is the working directory.
func run(t dc.T, dir, name string, args ...string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr, cmd.Env = dir, &stderr, append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// require ends the check at the first error.
func require(t dc.T, action string, errs ...error) {
	for _, err := range errs {
		if err != nil {
			t.Fatal(fmt.Errorf("%s: %w", action, err))
		}
	}
}
