package fetcher

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestEveryMirrorSettingIsDocumented(t *testing.T) {
	var pages string
	for _, page := range []string{"docs/reference/mirror-settings.md", "docs/metadata-sync.md"} {
		text, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		pages += string(text)
	}
	for _, name := range slices.Concat(ofFetching, ofMirror) {
		if !strings.Contains(pages, "`"+name+"`") {
			t.Errorf("add %s to docs/reference/mirror-settings.md", name)
		}
	}
}
