package bench

import (
	"encoding/json"
	"fmt"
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
	loadAverage  = ", load average "
)

type report struct {
	Runs    []invocation `json:"runs"`
	Failed  []string     `json:"failed,omitempty"`
	Rows    []row        `json:"rows"`
	WarmUps []warmUp     `json:"warmUps,omitempty"`

	lastPut string
}

type invocation struct {
	Command string `json:"command"`
	Machine string `json:"machine"`
}

func (r *report) load(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, "results.json"))
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		return fmt.Errorf("--update needs the results of an earlier run in %s: %w", dir, err)
	}
	return nil
}

// put keeps a row that --update adds next to the row of its group that was measured before it.
func (r *report) put(result row) {
	index := func(name string) int { return slices.IndexFunc(r.Rows, func(old row) bool { return old.Name == name }) }
	if previous := index(r.lastPut); previous >= 0 && r.Rows[previous].Group == result.Group && index(result.Name) < 0 {
		r.Rows = slices.Insert(r.Rows, previous+1, result)
	}
	r.lastPut = result.Name
	r.Rows = upsert(r.Rows, result, func(r row) string { return r.Name })
}

// upsert replaces the element that has item's key, or appends item.
func upsert[T any](list []T, item T, key func(T) string) []T {
	if i := slices.IndexFunc(list, func(old T) bool { return key(old) == key(item) }); i >= 0 {
		list[i] = item
		return list
	}
	return append(list, item)
}

func describeMachine() string {
	text := fmt.Sprintf("%s/%s, %s, %d cores", runtime.GOOS, runtime.GOARCH, runtime.Version(), runtime.NumCPU())
	for _, detail := range []struct{ file, pattern, format string }{
		{"/proc/cpuinfo", `model name\s*: (.+)`, " (%s)"},
		{"/proc/meminfo", `MemTotal:\s*(\d+)\d{6} kB`, ", about %s GB of memory"},
		{"/proc/loadavg", `^(\S+)`, loadAverage + "%s at the start"},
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
	for group, title := range plots {
		if rows := r.published().group(group); len(rows) > 0 {
			files[filepath.Join(dir, group+".svg")] = barChart(title, rows)
		}
	}
	if len(r.WarmUps) > 0 {
		files[filepath.Join(dir, "warmup.svg")] = warmUpChart(r.WarmUps)
	}
	files[filepath.Join(dir, "results.md")] = r.markdown()
	if page != "" {
		before, after, err := splitPage(page)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(filepath.Dir(page), dir)
		if err != nil {
			return err
		}
		files[page] = before + resultsBegin + r.summary(relative) + resultsEnd + after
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
