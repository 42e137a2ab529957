package fetcher

import (
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/internal/throttle"
	"lockstep/testkit/testenv"
)

// F51: a partition that may not read goes on reporting its floor and hears of its gate.
func TestAThrottledMirrorReportsAndIsAnswered(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	r := newRig(t, 1, nil)
	r.config["replication.throttled.rate"] = "800"
	r.home.add(r.id(0), 1)
	r.mirror(1, mirror.FetchSync)
	begin := time.Now()
	for i := range 4 {
		r.peer.produce(0, 60, false) // some 500 bytes
		r.upTo(0, core.Offset(60*(i+1)))
	}
	if d := time.Since(begin); d < 700*time.Millisecond {
		t.Errorf("4 times 500 bytes in %v at 800 bytes a second", d)
	}
	r.peer.change(func() {
		held := 0
		for _, q := range r.peer.fetches {
			if !q.NoRecords {
				continue
			}
			if held++; !q.Sync || len(q.ISR) == 0 {
				t.Errorf("a throttled fetch reports nothing: %+v", q)
			}
		}
		if held == 0 {
			t.Error("no fetch was sent while throttled")
		}
	})
	if n := r.fetchers.Counts().Throttled; n == 0 {
		t.Error("nobody counted what was held back")
	}
}

// A source that speaks only the KIP would answer with records whatever it is asked: it is not asked, and nothing starves.
func TestAThrottledMirrorOfAPlainSourceWaits(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	r := newRig(t, 1, nil)
	r.config["replication.throttled.rate"] = "800"
	r.peer.change(func() { r.peer.logs[0].plain = true })
	r.home.add(r.id(0), 1)
	r.mirror(1, mirror.FetchAsync)
	begin := time.Now()
	for i := range 4 {
		r.peer.produce(0, 60, true)
		r.upTo(0, core.Offset(60*(i+1)))
	}
	if d := time.Since(begin); d < 700*time.Millisecond {
		t.Errorf("4 times 500 bytes in %v at 800 bytes a second", d)
	}
	r.peer.change(func() {
		for _, q := range r.peer.fetches {
			if q.NoRecords {
				t.Error("a plain source was asked for no records, which it cannot do")
			}
		}
	})
}

// The response shows a restored copy what it has lost, so it must not wait for the bytes that another partition has used.
func TestThrottledPartitionIsAskedFromItsFirstFetch(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	r := newRig(t, 2, nil)
	r.config["replication.throttled.rate"] = "1"
	r.home.add(r.id(0), 1)
	r.mirror(1, mirror.FetchSync)
	r.peer.produce(0, 60, false)
	r.upTo(0, 60)
	r.home.add(r.id(1), 1)
	r.peer.awaitFetch(func(q peerFetch) bool { return q.Partition == 1 && q.Sync })
}

func TestThrottledPartitionsTakeTurns(t *testing.T) {
	const partitions = 3
	for emptyFetches := range 2 * partitions {
		f := &fetcher{mirror: newNodeRig(t).run, cursors: map[core.PartitionID]*cursor{}}
		f.mirror.config.ThrottledRate = 1
		for index := range int32(partitions) {
			c := &cursor{phase: fetching}
			c.ID.Index = index
			f.cursors[c.ID] = c
		}
		served := map[int32]int{}
		for range partitions {
			f.mirror.throttle = throttle.Bucket{}
			first := f.ready(time.Now())[0]
			served[first.ID.Index]++
			f.charge(first, 1<<20)
			for range emptyFetches {
				f.ready(time.Now())
			}
		}
		if len(served) != partitions {
			t.Errorf("with %d fetches in each wait, the partitions were served %v times, want once each", emptyFetches, served)
		}
	}
}
