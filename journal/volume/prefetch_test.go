package volume

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/journal/journaltest"
)

func TestPrefetchIsCurrentUntilItsBatchesChange(t *testing.T) {
	v, err := Open(newRig(t, 1).options()[0])
	if err != nil {
		t.Fatal(err)
	}
	defer v.Abandon()
	batch := func(offset core.Offset) core.Entry { return journaltest.Batch(offset, offset, 900) }
	journaltest.Append(t, v, part, batch(0), batch(1), batch(2))
	for _, step := range []struct {
		name    string
		entries []core.Entry
		current bool
	}{
		{"an append", []core.Entry{batch(3)}, true},
		{"compaction", []core.Entry{journaltest.Replace(1, 1, 900)}, false},
		{"a truncation and an append of the same size", []core.Entry{journaltest.Truncate(1), batch(1), batch(2)}, false},
		{"a trim", []core.Entry{journaltest.Trim(1)}, false},
	} {
		batches, current, err := v.Prefetch(part, 0, 2500, dirtyBuffer)
		if err != nil || len(batches) != 2 {
			t.Fatalf("before %s: read %d batches, error %v", step.name, len(batches), err)
		}
		journaltest.Append(t, v, part, step.entries...)
		if current() != step.current {
			t.Errorf("after %s: current is %t", step.name, !step.current)
		}
	}
}
