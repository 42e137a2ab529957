package log

import (
	"testing"
	"time"
)

func TestMediumGroupsSkipZeroingOnlyWhileSyncsAreNotTheLimit(t *testing.T) {
	w, now := writer{active: &segment{}}, time.Unix(1, 0)
	for _, load := range []struct {
		groupBytes             int
		sync, interval, length time.Duration
		bulk                   bool
	}{
		{64 << 10, time.Millisecond, 10 * time.Millisecond, 3 * time.Second, true},
		{64 << 10, 8 * time.Millisecond, 10 * time.Millisecond, 3 * time.Second, false},
		{64 << 10, time.Millisecond / 10, time.Millisecond, 3 * time.Second, false},
		{1 << 20, 8 * time.Millisecond, 10 * time.Millisecond, 3 * time.Second, true},
		{2 << 10, time.Millisecond, 10 * time.Millisecond, 3 * time.Second, false},
		{64 << 10, 8 * time.Millisecond, 10 * time.Millisecond, time.Second, false},
		{64 << 10, time.Millisecond, 10 * time.Millisecond, time.Second / 2, false}, // too short a lull
	} {
		for end := now.Add(load.length); now.Before(end); now = now.Add(load.interval) {
			w.load.add(now, now.Add(load.sync))
		}
		w.bulkBytes = 0
		w.zeroAhead(load.groupBytes)
		if bulk := w.bulkBytes > 0; bulk != load.bulk {
			t.Errorf("%+v: bulk is %t", load, bulk)
		}
	}
}
