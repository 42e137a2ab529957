// Package eventually lets tests wait for a condition, mostly one that no event announces. It imports only the standard library, so
// the tests of every layer can use it.
package eventually

import (
	"sync"
	"time"
)

// T is the part of *testing.T that a wait needs.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// limit is long because the machine may be busy. Only a failing test waits it out.
const limit = time.Minute

// True polls a condition that is cheap to evaluate, and fails the test if it does not come to hold. The failure includes
// what each describe function returns.
func True(t T, what string, holds func() bool, describe ...func() string) {
	t.Helper()
	if !poll(limit, 2*time.Millisecond, holds) {
		state := ""
		for _, d := range describe {
			state += "\n" + d()
		}
		t.Fatalf("%s: not within %s%s", what, limit, state)
	}
}

// Within calls look at every interval until it reports ok. After the limit it fails the test with what look saw last.
func Within(t T, limit, interval time.Duration, what string, look func() (seen string, ok bool)) {
	t.Helper()
	var seen string
	if !poll(limit, interval, func() (ok bool) { seen, ok = look(); return ok }) {
		t.Fatalf("%s: not within %s; last seen: %s", what, limit, seen)
	}
}

// Signalled evaluates holds under the lock of changed, at first and after each broadcast. It reports whether the
// condition came to hold within the limit.
func Signalled(changed *sync.Cond, limit time.Duration, holds func() bool) bool {
	changed.L.Lock()
	defer changed.L.Unlock()
	expired := false
	defer time.AfterFunc(limit, func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		expired = true
		changed.Broadcast()
	}).Stop()
	for ; !holds(); changed.Wait() {
		if expired {
			return false
		}
	}
	return true
}

func poll(limit, interval time.Duration, holds func() bool) bool {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for deadline := time.Now().Add(limit); !holds(); <-ticker.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
