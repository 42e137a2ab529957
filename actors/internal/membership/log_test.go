package membership_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/testkit/testenv"
)

func TestUnknownOutcomeAppendsOnce(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, _ := s.three()
		term := a.elect()
		a.link.lostResponses.Store(3)
		testenv.Must(t, errors.Join(<-propose(term, "one"), <-propose(term, "two"), term.Close()))
		equal(t, journaltest.Replayed(t, b.elect(), stream), "1 one", "2 two")
	})
}

func TestNodesCatchUpPastSnapshotsAndCompaction(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, live, away := s.three()
		term := a.elect()
		writeEveryKind(t, term)
		away.awaitCopy(term)
		keys := len(s.keys("chunks/").Gets[0])
		away.link.cut.Store(true)
		writeEveryKind(t, term)
		writeEveryKind(t, term)
		revision := s.keys("site").Revision
		for i := range 1100 { // more than two pages
			testenv.Must(t, <-propose(term, fmt.Sprint(i)))
		}
		<-time.After(61 * time.Second)
		if err := s.store.Compact(t.Context(), revision); !errors.Is(err, journal.ErrCompacted) {
			t.Errorf("the controller has not compacted: %v", err)
		}
		away.link.cut.Store(false)
		for _, n := range []*node{live, away, s.node(4).start()} {
			n.awaitCopy(term)
		}
		journaltest.Settle(t, func(done journal.Done) { term.Snapshot(stream, nil, done) })
		if entries, chunks := len(s.keys("log/streams/control/a|").Gets[0]), len(s.keys("chunks/").Gets[0]); entries != 1 || chunks != keys {
			t.Errorf("snapshots left %d keys and %d chunks, want 1 and %d", entries, chunks, keys)
		}
	})
}

func TestHalfWrittenChunksAreIgnored(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, c := s.three()
		old := a.elect()
		a.link.cutAfter.Store(3)
		refused(t, <-propose(old, strings.Repeat("a", 2<<20)), "no longer the controller")
		term := b.elect()
		equal(t, dump(t, term))
		testenv.Must(t, <-propose(term, strings.Repeat("b", 1<<20)))
		c.awaitCopy(term)
	})
}

func TestDeletedRecordIsReported(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		term := s.node(1).start().elect()
		testenv.Must(t, errors.Join(<-propose(term, "one"), <-propose(term, "two")))
		s.delete(journal.SingleKey(s.keys("log/streams/").Gets[0][0].Key))
		refused(t, s.node(2).join(), `entry 1 of "control/a" is missing`)
	})
}

func TestFullEtcdHoldsAppendsBack(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		term := a.elect()
		s.model.SetFull(true)
		result := propose(term, "one")
		refused(t, s.node(2).join(), "etcd is full")
		if refused(t, a.Err(), "alarm disarm"); len(result) > 0 || !a.LeaseValid(time.Now()) {
			t.Fatal("the append completed or the lease lapsed")
		}
		s.model.SetFull(false)
		testenv.Must(t, <-result)
		await(t, "the node reports no error", func() bool { return a.Err() == nil })
	})
}

func TestRandomFaultsLoseNoAcknowledgedRecord(t *testing.T) {
	for seed := range testenv.QuickOr[uint64](4, 20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			modelled(t, func(t *testing.T, s *site) { runRandomFaults(t, s, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runRandomFaults(t *testing.T, s *site, random *rand.Rand) {
	a, b, c := s.three()
	nodes, reference, restore := []*node{a, b, c}, s.node(0).volume, s.wipe
	for round := range 10 {
		controller, victim := nodes[random.IntN(3)], nodes[random.IntN(3)]
		term := controller.elect()
		equal(t, dump(t, term), dump(t, reference)...)
		if random.IntN(3) == 0 {
			restore = s.model.Backup()
		}
		victim.link.cut.Store(victim != controller)
		for i := range 20 {
			name, kind, text := journal.Stream(fmt.Sprint("control/", random.IntN(3))), random.IntN(8), fmt.Sprint(round, i)
			for _, j := range []journal.Journal{term, reference} {
				switch kind {
				case 0:
					j.Drop(name, nil)
				case 1:
					j.Snapshot(name, []byte(text), nil)
				default:
					j.Append(name, []core.Entry{journaltest.Event(text), journaltest.Event("second")}, nil)
				}
			}
			if random.IntN(3) == 0 {
				controller.link.lostResponses.Store(random.Int32N(2))
				testenv.Must(t, barrier(term))
			}
		}
		testenv.Must(t, barrier(term))
		journaltest.Append(t, reference, "flush")
		term.End(errCut)
		victim.kill()
		if random.IntN(3) > 0 {
			victim.start()
			continue
		}
		restore()
		rebuildWhileStarting(t, s, victim)
	}
}
