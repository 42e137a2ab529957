package group

import (
	"strings"
	"testing"

	"lockstep/protocol/perr"
)

func TestGroupLimitRefusesOnlyNewGroups(t *testing.T) {
	w := small(t)
	w.topics("t:1")
	w.settings.MaxShardGroups = 2
	w.do(Resume{Settings: w.settings})
	offsets := []OffsetToCommit{{Topic: "t", Offset: 1}}
	commit := func(group string) perr.Code {
		return w.do(OffsetCommit{Ref: 1, Group: group, Generation: -1, Offsets: offsets})[0].(OffsetsCommitted).Codes[0]
	}
	if joined, committed := w.join("a", "m", 1).Code, commit("b"); joined != perr.None || committed != perr.None {
		t.Fatalf("within the limit: %v, %v", joined, committed)
	}
	joined := w.join("c", "m", 1)
	if !strings.Contains(joined.Text, "lockstep.group.shard.max.groups is 2") {
		t.Errorf("reason: %q", joined.Text)
	}
	inTxn := TxnOffsetCommit{}
	inTxn.Ref, inTxn.Group, inTxn.Generation, inTxn.Offsets = 1, "c", -1, offsets
	for i, code := range []perr.Code{joined.Code, commit("c"), w.hear("c", "m", nil).Code, w.do(inTxn)[0].(OffsetsCommitted).Codes[0]} {
		if code != perr.PolicyViolation {
			t.Errorf("request %d: %v", i, code)
		}
	}
	w.settings.MaxShardGroups = 1
	w.restart()
	w.do(Resume{Settings: w.settings})
	if code := commit("b"); code != perr.None {
		t.Errorf("an existing group above the limit: %v", code)
	}
}
