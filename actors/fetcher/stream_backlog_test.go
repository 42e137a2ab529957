package fetcher

import (
	"testing"
	"time"
)

func TestBacklogWindowFillsALinkWithoutDoublingItsDelay(t *testing.T) {
	const rtt, write, rounds = 50 * time.Millisecond, 2 * time.Millisecond, 500
	for _, bytesPerSecond := range []int64{10e6, 50e6, 200e6} {
		w := backlogWindow{least: 256 << 10}
		start := time.Now()
		now, total := start, int64(0)
		for range rounds {
			// Bytes beyond what the link carries in a round trip wait in its queue.
			transit := max(rtt, time.Duration(w.size()*int64(time.Second)/bytesPerSecond))
			if transit > 2*rtt {
				t.Fatalf("%d B/s: a window of %d bytes takes %s", bytesPerSecond, w.size(), transit)
			}
			now, total = now.Add(transit+write), total+w.size()
			w.observe(&delivery{bytes: w.size(), transit: transit, arrived: now.Add(-write)}, rtt, now)
		}
		if used := float64(total) / now.Sub(start).Seconds() / float64(bytesPerSecond); used < 0.8 {
			t.Errorf("%d B/s: the backlog uses %.2f of the link", bytesPerSecond, used)
		}
	}
}

func TestBacklogYieldsOnlyWhileSyncRecordsArrive(t *testing.T) {
	r := newStreamRig(t, 1)
	expect := func(want int64) {
		t.Helper()
		if got := r.requests()[0].Stream.AsyncLimit; got != want {
			t.Fatalf("async limit %d, want %d", got, want)
		}
	}
	r.respond()
	expect(20 << 20)
	r.respond(r.record())
	expect(1 << 20)
	r.home.start = r.home.start.Add(-syncActiveFor)
	expect(20 << 20)
}
