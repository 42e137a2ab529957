package bench

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStallCountsAgainstQueuedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resumed := make(chan struct{})
		time.AfterFunc(35*time.Millisecond, func() { close(resumed) })
		got, err := atRate(func(done func(error)) { <-resumed; done(nil) }, 100, func(sent int) bool { return sent < 5 })
		if want := (samples{35, 25, 15, 5, 0}); err != nil || !slices.Equal(got, want) || got.median() != 15 || got.quantile(0.99) != 35 {
			t.Fatalf("latencies %v, %v; want %v", got, err, want)
		}
	})
}

func TestFailedRecordFailsTheSample(t *testing.T) {
	_, err := atRate(func(done func(error)) { done(os.ErrClosed) }, 100, func(sent int) bool { return sent < 1 })
	if !errors.Is(err, os.ErrClosed) {
		t.Fatalf("got %v", err)
	}
}

func TestSaveReplacesOnlyTheResultsSection(t *testing.T) {
	dir := t.TempDir()
	page := filepath.Join(dir, "page.md")
	r := report{Runs: []invocation{{}}, Rows: []row{
		newRow("wan", "a < b", "ms", samples{70, 55, 58, 62}).over("RTT", 50).atMost(1.4),
		newRow("throughput", headlines[0], "MB/s", samples{16}).atLeast(40),
	}}
	if err := errors.Join(os.WriteFile(page, []byte("head\n"+resultsBegin+"stale\n"+resultsEnd+"tail\n"), 0o644), r.save(dir, page)); err != nil {
		t.Fatal(err)
	}
	for file, wanted := range map[string][]string{
		page:                             {"head\n" + resultsBegin + "| Case", "|---|\n| " + headlines[0] + " | 16 MB/s |  |\n\n", "(results.md) have 2 rows", resultsEnd + "tail\n"},
		filepath.Join(dir, "results.md"): {"| 60 ms (55 to 70) | 1.20 x RTT | at most 1.4 x: met |", "at least 40 MB/s: **missed**", "(wan.svg)\n"},
	} {
		text, _ := os.ReadFile(file)
		for _, want := range wanted {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s lacks %q:\n%s", file, want, text)
			}
		}
	}
	var plot struct {
		Labels []string `xml:"g>text"`
	}
	svg, _ := os.ReadFile(filepath.Join(dir, "wan.svg"))
	if err := xml.Unmarshal(svg, &plot); err != nil || !slices.Equal(plot.Labels, []string{"a < b", "60 ms, 1.20 x RTT"}) {
		t.Errorf("plot labels %q, %v", plot.Labels, err)
	}
	if err := r.save(dir, filepath.Join(dir, "results.json")); err == nil {
		t.Error("a file without a results section was overwritten")
	}
}

func TestDetailsArePublishedOnlyWithATarget(t *testing.T) {
	r := report{Rows: []row{
		newRow("commits", "a: commit p99", "ms", samples{1}),
		newRow("commits", "b: commit p99", "ms", samples{1}).atMost(2),
		newRow("produce", "c", "MB/s", samples{50}).over("Kafka", 100).limitedBy(samples{100, 200, 300}),
	}}
	page := r.markdown()
	for text, want := range map[string]bool{"| a: ": false, "| b: ": true, "| c | 50 MB/s | 0.50 x Kafka, 0.25 x the limit |": true} {
		if strings.Contains(page, text) != want {
			t.Errorf("page contains %q: want %v\n%s", text, want, page)
		}
	}
	if len(r.Rows) != 3 {
		t.Errorf("%d of 3 rows are left for results.json", len(r.Rows))
	}
}

func TestRerunReplacesAFailedStepAndKeepsTheRest(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	c := &Command{Out: t.TempDir()}
	first := run{Command: c, report: &report{}}
	failure := first.measure("a", func(r run) { r.add(newRow("wan", "a", "ms", samples{9})); r.check("produce", os.ErrClosed) })
	err := first.measure("b", func(r run) { r.add(newRow("unlisted", "b", "ms", samples{2})) })
	if page := first.report.markdown(); failure == nil || err != nil || !strings.Contains(page, "unreliable:** a.") {
		t.Fatalf("errors %v and %v, page:\n%s", failure, err, page)
	}
	second := run{Command: c, report: &report{}}
	if err := errors.Join(second.report.load(c.Out), second.measure("a", func(r run) { r.add(newRow("wan", "a", "ms", samples{1})) })); err != nil {
		t.Fatal(err)
	}
	page := second.report.markdown()
	for text, want := range map[string]bool{"| a | 1 ms": true, "| b | 2 ms": true, "9 ms": false, "failed": false} {
		if strings.Contains(page, text) != want {
			t.Errorf("page contains %q: want %v\n%s", text, want, page)
		}
	}
}

func TestWarmUpEndsOnlyWhenThroughputAndCompilersAreSteady(t *testing.T) {
	for name, c := range map[string]struct {
		steps     int
		gain, jit float64
		want      bool
	}{
		"flat":             {12, 0, 2, true},
		"too short":        {11, 0, 2, false},
		"slowly improving": {30, 0.5, 2, false},
		"still compiling":  {30, 0, 60, false},
	} {
		var w warmUp
		for i := range c.steps {
			w.Steps = append(w.Steps, warmUpStep{Seconds: 10 * float64(i+1), Throughput: 100 + c.gain*float64(i), JIT: c.jit})
		}
		if w.steady(2*time.Minute) != c.want {
			t.Errorf("%s: steady is %v", name, !c.want)
		}
	}
}

func TestCompareBuildsKnowsWhichDirectionIsWorse(t *testing.T) {
	rows := func(values ...float64) (all []row) {
		for _, v := range values {
			all = append(all, newRow("", "speed", "MB/s", samples{v}), newRow("", "ack", "ms", samples{v}), newRow("", "lost", "records", samples{0}))
		}
		return all
	}
	var verdicts []string
	for _, r := range compareBuilds(rows(200, 90, 80), rows(100, 100, 100)) {
		verdicts = append(verdicts, r.verdict())
	}
	if want := []string{"at least 0.95 x: **missed**", "", "at most 1.05 x: met", "", "", ""}; !slices.Equal(verdicts, want) {
		t.Errorf("verdicts %q, want %q", verdicts, want)
	}
	// The host slows down in the middle of the second round.
	if ratio := compareBuilds(rows(10, 30, 40), rows(10, 10, 40))[0].Ratio; ratio != 1 {
		t.Errorf("ratio %v, want that of the median round, 1", ratio)
	}
}

func TestNetworkBytesCountOnlyTheProcessAndTheInterval(t *testing.T) {
	before := counters{sockets: socketsOf(7, `State Recv-Q Send-Q Local Address:Port Peer Address:Port Process
ESTAB 0 0 127.0.0.1:1 127.0.0.1:2 users:(("clusterd",pid=7,fd=3)) cubic bytes_acked:100 bytes_received:10 segs_out:1
ESTAB 0 0 127.0.0.1:1 127.0.0.1:3 users:(("clusterd",pid=7,fd=4)) cubic bytes_acked:900 segs_out:1`)}
	after := counters{sockets: socketsOf(7, `
ESTAB 0 0 127.0.0.1:1 127.0.0.1:2 users:(("clusterd",pid=7,fd=3)) cubic bytes_acked:150 bytes_received:30 segs_out:2
ESTAB 0 0 127.0.0.1:1 127.0.0.1:4 users:(("clusterd",pid=7,fd=4)) cubic bytes_received:5 segs_out:1
ESTAB 0 0 127.0.0.1:2 127.0.0.1:1 users:(("testkit",pid=77,fd=3)) cubic bytes_acked:30 bytes_received:150 segs_out:2`)}
	if got, want := after.since(before), (usage{sent: 50, received: 25}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
