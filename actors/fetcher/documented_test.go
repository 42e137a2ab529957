package fetcher

import (
	"os"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

func TestEveryMirrorSettingIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/mirror-settings.md")
	testenv.Must(t, err)
	for _, name := range slices.Concat(ofFetching, ofMirror) {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("add %s to docs/reference/mirror-settings.md", name)
		}
	}
}
