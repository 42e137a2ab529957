package testenv

import (
	"flag"
	"os"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// inFull reports whether tests may take their time: TESTKIT_LONG is set, or -run has selected them.
func inFull() bool {
	return os.Getenv("TESTKIT_LONG") != "" || flag.Lookup("test.run").Value.String() != ""
}

// Long skips a test that takes too long for a plain `go test ./...`.
func Long(t testing.TB) {
	t.Helper()
	if !inFull() || testing.Short() {
		t.Skip("a long test: leave out -short, and name it with -run or set TESTKIT_LONG=1 as .ci/run does")
	}
}

// Waits skips a test that waits for real timeouts under -short. The race detector's run in CI sets TESTKIT_LONG, and keeps it.
func Waits(t testing.TB) {
	t.Helper()
	if testing.Short() && !inFull() {
		t.Skip("waits for real timeouts")
	}
}

// QuickOr chooses the size of a test, such as its number of seeds: quick for a plain `go test ./...`, and full otherwise.
func QuickOr[T any](quick, full T) T {
	if inFull() {
		return full
	}
	return quick
}

var sample []string // nil unless Sample was called

// Sample makes every test of a package that starts real processes a long one, except those given. Call it from TestMain.
func Sample(tests ...func(*testing.T)) {
	sample = []string{}
	for _, test := range tests {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		sample = append(sample, strings.TrimPrefix(path.Ext(qualified), "."))
	}
}

// Processes skips a test that starts real processes under -short, or if its package has a Sample without it.
func Processes(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	if name, _, _ := strings.Cut(t.Name(), "/"); sample != nil && !slices.Contains(sample, name) {
		Long(t)
	}
}
