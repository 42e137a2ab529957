// Package testenv holds what the tests of every layer share: checks of errors and texts, and the choice of the tests that
// run on this machine. CI sets both of its variables, so that every test runs there.
package testenv

import (
	"flag"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
)

// Tool returns the path of a program. If it is not on the PATH, Tool calls Missing.
func Tool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, name)
	}
	return path
}

// Missing skips a test for lack of a tool, or fails it if TESTKIT_REQUIRE_TOOLS is set.
func Missing(t testing.TB, tool string) {
	t.Helper()
	Lacks(t, "this test needs %s: install it, or run .ci/test-tools and add the directory that it prints to the PATH", tool)
}

// Lacks is Missing for a privilege, or anything else that the machine does not offer.
func Lacks(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("TESTKIT_REQUIRE_TOOLS") != "" {
		t.Fatalf(format, args...)
	} else {
		t.Skipf(format, args...)
	}
}

// Parallel lets at least n tests run at once, unless -parallel says otherwise. Call it from the TestMain of a package
// whose tests mostly wait, because Go's default is the number of cores.
func Parallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}
