package bench

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "render the manual's benchmark pages again from results.json")

func TestManualShowsTheSavedResults(t *testing.T) {
	const dir, page = "../../../docs/performance", "../../../docs/performance.md"
	var r report
	if err := r.load(dir); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := r.save(dir, page); err != nil {
			t.Fatal(err)
		}
	}
	summary := r.summary("performance")
	for _, name := range headlines {
		// A case that is newer than the saved run has no rows in it.
		subject, _, _ := strings.Cut(name, ": ")
		ran := slices.ContainsFunc(r.Rows, func(saved row) bool { return strings.HasPrefix(saved.Name, subject+": ") })
		if ran && !strings.Contains(summary, "| "+name+" |") {
			t.Errorf("results.json has no row %q", name)
		}
	}
	for file, want := range map[string]string{page: resultsBegin + summary + resultsEnd, dir + "/results.md": r.markdown()} {
		text, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s does not match results.json (%v): run go test ./testkit/internal/bench -update", file, err)
		}
	}
}
