package pair

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/protocol/perr"
)

// unwrapped joins the lines that clusterctl wraps, and the columns that it pads.
func unwrapped(output string) string { return strings.Join(strings.Fields(output), " ") }

func hasAll(text string, parts []string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// wantExit runs clusterctl, checks its exit code and that it prints every wanted text, and returns its output unwrapped.
func wantExit(t *testing.T, wantCode int, args []string, want ...string) string {
	t.Helper()
	out, code := clusterctl(t, args...)
	if code != wantCode || !hasAll(unwrapped(out), want) {
		t.Fatalf("clusterctl %q: exit code %d, want %d and %q:\n%s", args, code, wantCode, want, out)
	}
	return unwrapped(out)
}

// mirrors returns the command line of clusterctl mirrors at this site.
func (d *datacenter) mirrors(args ...string) []string {
	return append([]string{"mirrors", "--bootstrap-server", strings.Join(d.Bootstrap(), ",")}, args...)
}

// wantJournalsIntact verifies the site's data directories.
func (d *datacenter) wantJournalsIntact(t *testing.T) {
	t.Helper()
	wantExit(t, 0, append([]string{"journal", "verify"}, d.dirs()...))
}

// wantAnswer produces a record, and checks the code of the response and that its message has the texts.
func (d *datacenter) wantAnswer(t *testing.T, topic string, index int32, s send, want perr.Code, texts ...string) {
	t.Helper()
	a := d.produce(t, topic, index, s)
	// A mirror is named only if the site's own flush beat the request's timeout, which a busy disk can miss.
	if want != perr.RequestTimedOut && a.code == perr.RequestTimedOut && strings.Contains(a.text, "not yet durable on the in-sync replicas") {
		s.Timeout = 5 * time.Second
		a = d.produce(t, topic, index, s)
	}
	if a.err != nil || a.code != want || !hasAll(a.text, texts) {
		t.Errorf("%s answers v%d with acks=%d for %s/%d with %s; want %s and %q", d.Cluster, s.Version, s.Acks, topic, index, a, want.Name(), texts)
	}
}

// wantRecords checks that consumers of partition 0 get all the values.
func (d *datacenter) wantRecords(t *testing.T, topic string, values ...string) {
	t.Helper()
	seen := d.consume(t, topic, 0)
	for _, value := range values {
		if !seen.has(value) {
			t.Errorf("%s lacks the record %q in %s", d.Cluster, value, topic)
		}
	}
}

func (d *datacenter) awaitMetric(t *testing.T, want float64, name string, labels ...string) {
	t.Helper()
	eventually(t, fmt.Sprint(name, labels, " is ", want), func() (string, bool) {
		got := d.Metric(t, name, labels...)
		return fmt.Sprint(got), got == want
	})
}

func (d *datacenter) awaitISR(t *testing.T, topic string, index int32, size int) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s/%d has %d replicas in sync", topic, index, size), func() (string, bool) {
		isr := d.Partition(t, topic, index).ISR
		return fmt.Sprint(isr), len(isr) == size
	})
}
