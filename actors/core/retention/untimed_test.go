package retention

import (
	"testing"

	"lockstep/actors/core"
)

func TestRecordsWithoutTimestampsExpireByTheTimeOfTheirWrite(t *testing.T) {
	written := func(h int64) Batch { return Batch{MaxTimestamp: IndexTime(-1, h*hour), Bytes: 100} }
	rules := Rules{Ms: 10 * hour, Bytes: -1, SegmentMs: 2 * hour, SegmentBytes: 1 << 30}
	for name, c := range map[string]struct {
		batches []Batch
		due     int64 // hours
		want    core.Offset
	}{
		"the last write counts":        {[]Batch{written(1), written(2)}, 12, 20},
		"the clock rolls a segment":    {[]Batch{written(1), written(2), written(4)}, 12, 20},
		"a timestamp takes precedence": {[]Batch{{MaxTimestamp: hour, Bytes: 100}, written(5)}, 11, 20},
		"written by an older release":  {[]Batch{{MaxTimestamp: -1, Bytes: 100}}, 17, 10},
	} {
		l := filled(rules, c.batches...)
		l.OpenedAt(7 * hour)
		if wait := l.UntilExpired(rules, 8*hour); wait != (c.due-8)*hour {
			t.Errorf("%s: due in %d ms, want at hour %d", name, wait, c.due)
		}
		if start, _, _ := l.Expired(rules, c.due*hour+1, 99); start != c.want {
			t.Errorf("%s: begins at %d, want %d", name, start, c.want)
		}
	}
}
