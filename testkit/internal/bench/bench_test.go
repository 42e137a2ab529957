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
	r := report{Rows: []row{
		newRow("wan", "a < b", "ms", samples{70, 55, 58, 62}).over("RTT", 50).atMost(1.4),
		newRow("throughput", "c", "MB/s", samples{16}).atLeast(40),
	}}
	if err := errors.Join(os.WriteFile(page, []byte("head\n"+resultsBegin+"stale\n"+resultsEnd+"tail\n"), 0o644), r.save(dir, page)); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(page)
	for _, want := range []string{"head\n" + resultsBegin + "Measured", "| 60 ms (55 to 70) | 1.20 x RTT | at most 1.4 x: met |",
		"at least 40 MB/s: **missed**", "(./wan.svg)\n" + resultsEnd + "tail\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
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
