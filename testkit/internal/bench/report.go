package bench

import (
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const (
	resultsBegin = "<!-- results begin -->\n"
	resultsEnd   = "<!-- results end -->\n"
)

// plots lists the groups of rows that are drawn. The rows of a group share a unit.
var plots = []struct{ group, title string }{
	{"wan", "Ack latency between distant sites"}, {"ack", "Ack latency by partition count"}, {"idle", "Idle CPU by partition count"},
}

type report struct {
	Command string `json:"command"`
	Machine string `json:"machine"`
	Rows    []row  `json:"rows"`
}

func describeMachine() string {
	text := fmt.Sprintf("%s/%s, %s, %d cores", runtime.GOOS, runtime.GOARCH, runtime.Version(), runtime.NumCPU())
	for _, detail := range []struct{ file, pattern, format string }{
		{"/proc/cpuinfo", `model name\s*: (.+)`, " (%s)"},
		{"/proc/meminfo", `MemTotal:\s*(\d+)\d{6} kB`, ", about %s GB of memory"},
		{"/proc/loadavg", `^(\S+)`, ", load average %s at the start"},
	} {
		content, _ := os.ReadFile(detail.file) // other systems get the short description
		if match := regexp.MustCompile(detail.pattern).FindSubmatch(content); match != nil {
			text += fmt.Sprintf(detail.format, match[1])
		}
	}
	return text
}

func (r *report) group(name string) []row {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(result row) bool { return result.Group != name })
}

func (r *report) save(dir, page string) error {
	encoded, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	files := map[string]string{filepath.Join(dir, "results.json"): string(encoded) + "\n"}
	for _, plot := range plots {
		if rows := r.group(plot.group); len(rows) > 0 {
			files[filepath.Join(dir, plot.group+".svg")] = barChart(plot.title, rows)
		}
	}
	if page == "" {
		files[filepath.Join(dir, "results.md")] = r.markdown(".")
	} else {
		before, after, err := splitPage(page)
		if err != nil {
			return err
		}
		plotDir, err := filepath.Rel(filepath.Dir(page), dir)
		if err != nil {
			return err
		}
		files[page] = before + resultsBegin + r.markdown(plotDir) + resultsEnd + after
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// splitPage returns the text around a page's results section.
func splitPage(page string) (before, after string, err error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return "", "", err
	}
	before, rest, _ := strings.Cut(string(text), resultsBegin)
	_, after, found := strings.Cut(rest, resultsEnd)
	if !found {
		return "", "", fmt.Errorf("--page %s has no results section: add the lines %q and %q", page, resultsBegin, resultsEnd)
	}
	return before, after, nil
}

func (r *report) markdown(plotDir string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Measured with `%s`\non %s.\n\n| Case | Median (range) | Ratio | Target |\n|---|---|---|---|\n", r.Command, r.Machine)
	for _, result := range r.Rows {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", result.Name, result.measured(), result.relative(), result.verdict())
	}
	for _, plot := range plots {
		if len(r.group(plot.group)) > 0 {
			fmt.Fprintf(&b, "\n![%s](%s/%s.svg)\n", plot.title, plotDir, plot.group)
		}
	}
	return b.String()
}

// barChart draws each median as a bar from zero and the range of its samples as a line.
func barChart(title string, rows []row) string {
	const left, width, top, step = 290.0, 330.0, 40, 26
	longest := 1e-9
	for _, r := range rows {
		longest = max(longest, slices.Max(r.Samples))
	}
	x := func(value float64) float64 { return left + width*value/longest }
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="860" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="white"/><text x="10" y="22" font-weight="bold">%s</text>
`, top+step*len(rows), html.EscapeString(title))
	for i, r := range rows {
		low, high := x(slices.Min(r.Samples)), x(slices.Max(r.Samples))
		label := strings.TrimSuffix(figure(r.Median)+" "+r.Unit+", "+r.relative(), ", ")
		fmt.Fprintf(&b, `<g transform="translate(0 %d)"><text x="10" y="13">%s</text>`, top+step*i, html.EscapeString(r.Name))
		fmt.Fprintf(&b, `<rect x="%.0f" width="%.1f" height="18" fill="#7aa6d6"/><path d="M%.1f 9H%.1f" stroke="black"/>`, left, x(r.Median)-left, low, high)
		fmt.Fprintf(&b, `<text x="%.1f" y="13">%s</text></g>`+"\n", high+8, html.EscapeString(label))
	}
	return b.String() + "</svg>\n"
}
