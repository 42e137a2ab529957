package membership_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"lockstep/actors/internal/controllog"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/testkit/testenv"
)

func rebuildWhileStarting(t *testing.T, s *site, stopped *node) {
	t.Helper()
	joined := make(chan error, 1)
	go func() { joined <- stopped.join() }()
	_, err := s.rebuild()
	testenv.Must(t, errors.Join(err, <-joined))
}

// loseAndRebuild returns the controller's term after the rebuild.
func loseAndRebuild(t *testing.T, s *site, nodes []*node, old *controllog.Term, lose func()) *controllog.Term {
	t.Helper()
	writeEveryKind(t, old)
	want, newestEpoch := dump(t, old), int64(0)
	for _, n := range nodes {
		newestEpoch = max(newestEpoch, n.Epoch())
	}
	lose()
	refused(t, <-propose(old, "after the loss"), "no longer the controller")
	for _, n := range nodes {
		if n.awaitErr(controllog.ErrNeedsRebuild); n.LeaseValid(time.Now()) {
			t.Fatalf("halted node %d has a valid lease", n.id)
		}
	}
	_, err := s.rebuild()
	testenv.Must(t, err)

	term := nodes[1].elect()
	equal(t, dump(t, term), want...)
	testenv.Must(t, <-propose(term, "after the rebuild"))
	for _, n := range nodes {
		n.awaitCopy(term)
		await(t, "the node has registered", func() bool { return n.LeaseValid(time.Now()) })
		if n.Epoch() <= newestEpoch || term.Number() <= old.Number() {
			t.Fatalf("epoch %d and term %d follow epoch %d and term %d", n.Epoch(), term.Number(), newestEpoch, old.Number())
		}
	}
	return term
}

func TestRebuildUnderRunningNodes(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, c := s.three()
		term := a.elect()
		_, err := s.rebuild()
		refused(t, err, "nothing to rebuild")
		restore := s.model.Backup()
		deleteKeys := func() { s.delete(journal.KeyRange{To: "\x7f"}) }
		for _, lose := range []func(){restore, s.wipe, deleteKeys, restore} {
			term = loseAndRebuild(t, s, []*node{a, b, c}, term, lose)
		}
		s.node(4).start().awaitCopy(term)
	})
}

func TestEpochsRiseAcrossARebuild(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		for range 20 {
			a.Close()
			a.start()
		}
		epoch := a.Epoch()
		a.kill()
		s.wipe()
		if rebuildWhileStarting(t, s, a); a.Epoch() <= epoch {
			t.Fatalf("epoch %d follows %d", a.Epoch(), epoch)
		}
	})
}

// onlyNodeOneHasTheEnd loses etcd and the controller, whose last record has not reached node 2.
func onlyNodeOneHasTheEnd(t *testing.T, s *site, lose func()) (a, b *node) {
	a, b = s.node(1).start(), s.node(2).start()
	term := a.elect()
	testenv.Must(t, <-propose(term, "one"))
	b.awaitCopy(term)
	b.link.cut.Store(true)
	testenv.Must(t, <-propose(term, "two"))
	a.kill()
	<-time.After(time.Second)
	lose()
	b.link.cut.Store(false)
	return a, b
}

func TestRebuildWaitsForEveryNode(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b := onlyNodeOneHasTheEnd(t, s, s.wipe)
		_, err := s.rebuild()
		refused(t, err, "waiting for nodes [1]")
		_, err = s.rebuild(7)
		refused(t, err, "--without-node 7 is not a node of this site")
		refused(t, s.node(1).join(), "run clusterd rebuild-etcd") // an empty volume founds no new site
		rebuildWhileStarting(t, s, a)
		equal(t, journaltest.Replayed(t, b.elect(), stream), "1 one", "2 two")
	})
}

func TestRebuildWaitsForARunningNodeThatTheFirstOfferDoesNotName(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		stale := s.node(1).start()
		stale.kill()
		later := s.node(2).start()
		testenv.Must(t, <-propose(later.elect(), "one"))
		later.link.cut.Store(true)
		s.wipe()
		time.AfterFunc(2*time.Second, func() { later.link.cut.Store(false) })
		rebuildWhileStarting(t, s, stale)
		equal(t, journaltest.Replayed(t, stale.elect(), stream), "1 one")
	})
}

func TestNodeLeftOutOfARebuildCannotBringOtherEventsBack(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b := onlyNodeOneHasTheEnd(t, s, s.wipe)
		_, err := s.rebuild(1)
		testenv.Must(t, err)
		term := b.elect()
		testenv.Must(t, errors.Join(<-propose(term, "other"), <-propose(term, "more")))
		refused(t, a.join(), "etcd was rebuilt without control events that this node holds")
		s.node(1).start().awaitCopy(term)
	})
}

func TestRebuildKeepsABackupThatIsNewerThanTheRemainingNodes(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b := s.node(1).start(), s.node(2).start()
		b.link.cut.Store(true)
		term := a.elect()
		testenv.Must(t, <-propose(term, "one"))
		restore := s.model.Backup()
		testenv.Must(t, <-propose(term, "two"))
		restore()
		<-time.After(3 * time.Second)
		a.kill()
		b.link.cut.Store(false)
		b.awaitErr(controllog.ErrNeedsRebuild) // node 1 has halted the site
		_, err := s.rebuild(1)
		testenv.Must(t, err)
		equal(t, journaltest.Replayed(t, b.elect(), stream), "1 one")
	})
}

func TestForkAfterAnUnnoticedRestoreIsReported(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, stale := s.node(1).start(), s.node(2).start()
		stale.Close()
		restore := s.model.Backup()
		testenv.Must(t, <-propose(a.elect(), "real"))
		a.link.cut.Store(true)
		restore()
		fork := stale.start().elect()
		testenv.Must(t, errors.Join(<-propose(fork, "forked"), <-propose(fork, "longer")))
		a.link.cut.Store(false)

		_, err := s.rebuild()
		refused(t, err, `node 1 of cluster "east" has term 1, index 1; node 2 of cluster "east" has term 1, index 2`)
		_, err = s.rebuild(2)
		testenv.Must(t, err)
		equal(t, journaltest.Replayed(t, a.elect(), stream), "1 real")
		refused(t, <-stale.fatal, "start the node with an empty one")
	})
}

func TestInterruptedRebuildIsRepeatedWithoutARemovedNode(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, removed := s.three()
		term := a.elect()
		writeEveryKind(t, term)
		want := dump(t, term)
		removed.Close()
		term.ForgetNode(removed.id)
		<-time.After(3 * time.Second)
		s.wipe()
		a.link.cutAfter.Store(10)
		_, err := s.rebuild()
		refused(t, err, "node 1 is uploading")
		b.awaitErr(controllog.ErrNeedsRebuild)
		_, err = s.rebuild(1)
		testenv.Must(t, err)
		equal(t, dump(t, s.node(4).start().elect()), want...)
	})
}

func TestRebuildIsRepeatedDuringASlowUpload(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		term := a.elect()
		writeEveryKind(t, term)
		want := dump(t, term)
		s.wipe()
		a.link.writeDelay.Store(int64(2 * time.Second))
		interrupted, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := controllog.Rebuild(interrupted, controllog.RebuildOptions{Store: s.store, Timeout: patience, Progress: func(string) {}})
		refused(t, err, "deadline exceeded")
		a.link.writeDelay.Store(0)
		_, err = s.rebuild()
		testenv.Must(t, err)
		equal(t, dump(t, a.elect()), want...)
	})
}
