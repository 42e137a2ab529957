package scenario

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

// bullets are how many each part of the draft's Test Plan has; a nested list counts as its bullet.
var bullets = map[Part]int{Unit: 14, Integration: 21, System: 6}

func TestEveryBulletOfTheTestPlanIsCovered(t *testing.T) {
	seen := map[Part]int{}
	for _, b := range Plan {
		seen[b.Part]++
		if len(b.By) == 0 {
			t.Errorf("nothing covers: %s", b.Text)
		}
		for _, s := range b.By {
			if !exists(t, s) {
				t.Errorf("%s is covered by %s.%s%s, which does not exist", b.Text, s.Package, s.Test, s.Command)
			}
		}
	}
	for part, n := range bullets {
		if seen[part] != n {
			t.Errorf("%s: %d bullets of %d", part, seen[part], n)
		}
	}
}

// exists looks a script up in the source, so that a renamed test is noticed.
func exists(t *testing.T, s Script) bool {
	t.Helper()
	pattern, files := regexp.MustCompile(`(?m)^func `+regexp.QuoteMeta(s.Test)+`\(t \*testing\.T\)`), "*_test.go"
	if s.Command != "" {
		words := strings.Fields(s.Command)
		pattern, files = regexp.MustCompile(`(?m)^\s+`+regexp.QuoteMeta(words[1])+`\s+\w+\s+`+"`cmd:"), "*.go"
		pattern = regexp.MustCompile("(?mi)" + strings.TrimPrefix(pattern.String(), "(?m)"))
	}
	return pattern.MatchString(source(t, s.Package, files))
}

// source joins the matching files of a package, except this one, whose tests cover no bullet.
func source(t *testing.T, pkg, files string) (all string) {
	t.Helper()
	root, err := binaries.Root()
	testenv.Must(t, err)
	names, err := filepath.Glob(filepath.Join(root, pkg, files))
	testenv.Must(t, err)
	for _, name := range names {
		text, err := os.ReadFile(name)
		testenv.Must(t, err)
		if name != filepath.Join(root, "testkit/scenario/plan_test.go") {
			all += string(text)
		}
	}
	return all
}

func TestEveryScriptOfThisPackageIsNamedByTheBulletItCovers(t *testing.T) {
	named := map[string]bool{"TestMain": true}
	for _, b := range Plan {
		for _, s := range b.By {
			if s.Package == "testkit/scenario" {
				named[s.Test] = true
			}
		}
	}
	test := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	for _, m := range test.FindAllStringSubmatch(source(t, "testkit/scenario", "*_test.go"), -1) {
		if !named[m[1]] {
			t.Errorf("%s covers no bullet", m[1])
		}
	}
}
