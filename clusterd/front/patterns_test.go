package front

import (
	"strings"
	"testing"

	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Patterns of a stop are kept as exclusions and matched with every name from then on, and were not looked at.
func TestPatternsOfARequestAreChecked(t *testing.T) {
	h := newHouse(t, 1)
	for _, bad := range [][]string{{"("}, {strings.Repeat("(?:.?){1000}", 9)}, make([]string, maxPatterns+1)} {
		stop := messages.NewStopMirrorTopicsRequest()
		stop.MirrorName, stop.Patterns = "dr", bad
		if out := h.raw(1, &stop, 0).(*messages.StopMirrorTopicsResponse); perr.Code(out.ErrorCode) != perr.InvalidRequest || out.ErrorMessage == nil || !strings.Contains(*out.ErrorMessage, "pattern") {
			t.Errorf("stop by %d patterns: %v", len(bad), perr.Code(out.ErrorCode))
		}
		if why := checkPatterns(nil, bad); !strings.Contains(why, "pattern") {
			t.Errorf("%d patterns: %q", len(bad), why)
		}
	}
	if why := checkPatterns([]string{"orders.*"}, []string{"a|b"}); why != "" {
		t.Error(why)
	}
}

func TestSelectorsAreCompiledOncePerChange(t *testing.T) {
	var f Front
	selector := func(text string) *pattern.Selector {
		var d mirror.Description
		d.Patterns.Rules = []pattern.Rule{{Pattern: text, Action: pattern.Sync}}
		return &f.selectorsOf([]mirror.Description{d})[0]
	}
	if first := selector("a.*"); selector("a.*") != first {
		t.Error("an unchanged pattern was compiled again")
	}
	if changed := selector("b.*"); changed.Select("a1") != pattern.Skip || changed.Select("b1") != pattern.Sync {
		t.Error("a changed pattern still uses the old selector")
	}
}
