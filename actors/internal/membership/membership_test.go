package membership_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lockstep/actors/internal/controllog"
	"lockstep/actors/internal/membership"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/quorum"
	"lockstep/testkit/testenv"
)

func TestCutOffControllerIsReplacedAndRegistersAgain(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, _ := s.three()
		old, epoch := a.elect(), a.Epoch()
		a.link.cut.Store(true)
		term := b.elect()
		if view, _ := b.View(); len(view.Members) != 2 || view.Controller != 2 || view.Term != old.Number()+1 {
			t.Fatalf("view after the election: %+v", view)
		}
		if a.LeaseValid(time.Now()) || old.Err() == nil {
			t.Fatal("the old controller outlived its lease")
		}
		a.link.cut.Store(false)
		await(t, "node 1 has a new epoch", func() bool { return a.Epoch() > epoch && a.LeaseValid(time.Now()) })
		testenv.Must(t, term.Err())
	})
}

func TestLeaseIsCountedFromTheRequest(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		a.link.renewalDelay.Store(int64(900 * time.Millisecond))
		<-time.After(5 * time.Second)
		a.link.cut.Store(true)
		await(t, "the lease expires", func() bool { return len(s.keys("members/").Gets[0]) == 0 })
		if a.LeaseValid(time.Now()) {
			t.Fatal("the lease is valid on the node after etcd has expired it")
		}
	})
}

func TestEtcdOutageKeepsEpochs(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		old, epoch := a.elect(), a.Epoch()
		a.link.cut.Store(true)
		await(t, "the term ends", func() bool { s.model.RenewLeases(); return old.Err() != nil })
		a.link.cut.Store(false)
		if term := a.elect(); term.Number() <= old.Number() || a.Epoch() != epoch {
			t.Fatalf("term %d and epoch %d follow term %d and epoch %d", term.Number(), a.Epoch(), old.Number(), epoch)
		}
	})
}

func TestElectionWithUnknownOutcomeIsRepeated(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		a.link.lostResponses.Store(1)
		if number := a.elect().Number(); number != 2 {
			t.Fatalf("got term %d, want 2", number)
		}
	})
}

func TestSuspendedNodeLeavesAndReturns(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, _ := s.three()
		term, epoch := a.elect(), a.Epoch()
		if a.Suspend(true); term.Err() == nil || a.LeaseValid(time.Now()) {
			t.Fatal("the term or the lease is still valid")
		}
		b.elect()
		await(t, "node 1 sees the others", func() bool { view, _ := a.View(); return view.Controller == 2 && len(view.Members) == 2 })
		a.Suspend(false)
		await(t, "node 1 has a new epoch", func() bool { return a.Epoch() > epoch && a.LeaseValid(time.Now()) })
	})
}

func TestQuickRestartIsNotADuplicate(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		epoch := a.Epoch()
		a.kill()
		for i := range 10 { // elections in etcd keep the old lease alive
			time.AfterFunc(time.Duration(i)*2*time.Second, s.model.RenewLeases)
		}
		if a.start().Epoch() <= epoch {
			t.Fatalf("epoch %d follows %d", a.Epoch(), epoch)
		}
	})
}

func TestDuplicateID(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, twin := s.node(1).start(), s.node(1)
		term := a.elect()
		refused(t, twin.join(), `node 1 is already running with peer address "node-1:9192"`)
		testenv.Must(t, barrier(term))

		a.link.cut.Store(true)
		twin.start()
		a.link.cut.Store(false)
		if err := <-a.fatal; !errors.Is(err, membership.ErrDuplicateID) || a.LeaseValid(time.Now()) {
			t.Fatalf("the replaced node reported %v", err)
		}
	})
}

func TestAnotherSitesPrefixIsLeftAlone(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		namesake, west := s.node(2).start(), s.node(3)
		testenv.Must(t, <-propose(namesake.elect(), "one"))
		namesake.Close()
		s.wipe()
		s.node(1).start()
		before := s.keys("site").Revision

		west.cluster = "west"
		refused(t, west.join(), `it holds cluster "east", and this node belongs to cluster "west"`)
		refused(t, namesake.join(), `another site that also has the cluster id "east"`)
		id, err := controllog.Identify(t.Context(), shell.Env{}, s.store, slog.Default(), "west")
		if testenv.Must(t, err); id != "east" || s.keys("site").Revision != before {
			t.Fatalf("etcd was changed, and holds cluster %q", id)
		}

		_, err = s.store.Txn(t.Context(), journal.Txn{Puts: []journal.Put{{Key: "site", Value: []byte("<html>")}}})
		testenv.Must(t, err)
		refused(t, west.join(), "another program or a newer clusterd")
	})
}

func TestVolumesOfTheOtherModeAreRefused(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		single, multi := s.node(1), s.node(2).start()
		_, err := quorum.Open([]quorum.Member{{ID: 1, Journal: single.volume}}, quorum.Options{})
		testenv.Must(t, err)
		refused(t, single.join(), "belongs to a single-process site")

		multi.Close()
		_, err = quorum.Open([]quorum.Member{{ID: 1, Journal: single.volume}, {ID: 2, Journal: multi.volume}}, quorum.Options{})
		refused(t, err, "start it with --etcd and --node-id 2")
		multi.start()
	})
}

func TestFailedVolumeIsFatal(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a := s.node(1).start()
		term := a.elect()
		a.volume.Poison(errors.New("input/output error"))
		refused(t, <-propose(term, "one"), "input/output error")
		refused(t, <-a.fatal, "repair or replace the disk")
	})
}

func TestOnlyTheFirstNodeWarnsOfANewSite(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		for _, first := range []bool{true, false} {
			var log strings.Builder
			_, err := controllog.Identify(t.Context(), shell.Env{}, s.store, slog.New(slog.NewTextHandler(&log, nil)), "east")
			if testenv.Must(t, err); strings.Contains(log.String(), "creating a new site") != first {
				t.Errorf("first %t, log %q", first, &log)
			}
		}
	})
}
