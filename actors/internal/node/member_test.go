package node_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

// backUp copies a node's boot record and log. The copy of a running node looks like a crashed disk.
func (s *memberSite) backUp(n *memberNode) *memory.Journal {
	backup := memory.New(memory.Options{})
	streams, err := n.store.Streams("partition/")
	for _, stream := range append(streams, "node/boots") {
		written := make(chan error, 1)
		done := func(_ journal.Seq, err error) { written <- err }
		if err == nil {
			err = n.store.Replay(stream, func(state []byte) error {
				backup.Snapshot(stream, state, done)
				return <-written
			}, func(_ journal.Seq, e core.Entry) error {
				backup.Append(stream, []core.Entry{e}, done)
				return <-written
			})
		}
	}
	testenv.Must(s.t, err)
	return backup
}

func TestSiteSurvivesAnOutageWithARolledBackLeader(t *testing.T) {
	s := newMemberSite(t)
	old := s.backUp(s.node(1))
	s.ack(1, -1)
	crashed := s.backUp(s.node(2))
	s.stop(1, 2, 3)
	s.start(1, old)
	s.start(2, crashed)
	if s.awaitLeader(1, 1, 2); s.replica(1).View().LEO != 2 {
		t.Fatalf("an acknowledged record is gone: %+v", s.replica(1).View())
	}
}

func TestSyncTopicWaitsForItsLastLeaderAfterAPowerLoss(t *testing.T) {
	s := newMemberSite(t)
	crashed := []*memory.Journal{s.backUp(s.node(1)), s.backUp(s.node(2)), s.backUp(s.node(3))}
	s.stop(1, 2, 3)
	gate := image.Registrations{Gates: []image.Gate{{Key: core.MirrorKey{Cluster: "west", Mirror: "dr"}, Epoch: 1}}}
	s.img.Store(image.ApplyAll(s.Newest(), []image.Fact{image.RegistrationsChanged{ID: memberPartition.Topic, Registrations: gate}}))
	s.start(2, crashed[1])
	s.start(3, crashed[2])
	shell.Env{}.WaitFor(500 * time.Millisecond) // they would have reported their log ends by now
	if leader := s.Newest().Leader(memberPartition); leader != core.NoReplica {
		t.Fatalf("node %d was elected without node 1", leader)
	}
	s.start(1, crashed[0])
	s.awaitLeader(1, 1, 2, 3)
}

func TestOnlyTheLastCleanShutdownIsTrusted(t *testing.T) {
	s := newMemberSite(t)
	n := s.node(1)
	s.stop(1, 2, 3)
	old := s.backUp(n)
	s.start(1, n.store)
	s.awaitLeader(1, 1)
	s.stop(1)
	if s.start(1, old); !s.Newest().Brokers[1].Lossy {
		t.Fatal("the older copy was accepted")
	}
}

func TestRollbackWithinOneProcessIsDetected(t *testing.T) {
	s := newMemberSite(t)
	store := s.node(3).store
	s.stop(3)
	s.markInterval = time.Millisecond
	s.start(3, store)
	old := s.backUp(s.node(3))
	marks := s.marks.Load() + 1 // one may be in flight
	s.eventually("a mark that the copy lacks", func() bool {
		s.ack(1, -1)
		return s.marks.Load() > marks
	})
	s.stop(1, 2, 3)
	if s.start(3, old); !s.Newest().Brokers[3].Lossy {
		t.Fatal("the older copy was accepted")
	}
}

func TestMarkIsRepeatedSoonAfterAChangeOfController(t *testing.T) { // N4
	s := newMemberSite(t)
	s.ack(1, -1)
	marks := s.marks.Load()
	s.marksToLose.Store(1)
	s.node(3).EndMarkInterval()
	eventually.Within(t, 10*time.Second, 10*time.Millisecond, "a mark long before the next interval", func() (string, bool) { return "none", s.marks.Load() > marks })
}

func TestRestoredTailDoesNotReplaceCommittedRecords(t *testing.T) {
	s := newMemberSite(t)
	s.lose(func(m seam.Message) bool { return m.To == 2 || m.From == 2 })
	s.ack(1, 1)
	s.eventually("node 3 to store offset 1 of epoch 0", func() bool { return s.replica(3).View().LEO == 2 })
	s.stop(1)
	s.awaitLeader(2, 2, 3)
	s.ack(2, 1) // offset 1 of epoch 1
	withTail := s.backUp(s.node(2))

	s.marksToLose.Store(1)
	s.tell(controller.FenceNodes{Members: map[core.ReplicaID]int64{3: s.node(3).epoch}})
	s.awaitLeader(3, 3)
	s.eventually("node 2 to register again", s.node(2).LeaseValid)
	s.heal()
	s.awaitLeader(3, 2, 3)
	s.eventually("the record of epoch 0 to be committed", func() bool { return s.replica(3).View().HW == 2 })

	crashed := s.backUp(s.node(3))
	s.stop(2, 3)
	s.start(2, withTail)
	s.start(3, crashed)
	s.eventually("an election", func() bool { return s.Newest().Leader(memberPartition) != core.NoReplica })
	if end := s.node(s.Newest().Leader(memberPartition)).LogEnds()[0]; end.LastEpoch != 0 || end.LEO != 2 {
		t.Fatalf("the leader lacks the committed record: %+v", end)
	}
}

func TestReplicaInPlaceOfADeletedLogWaitsForAMark(t *testing.T) {
	s := newMemberSite(t)
	s.marksToLose.Store(1)
	s.node(3).Drop(memberPartition)
	if s.ack(1, -1); s.marks.Load() == 0 {
		t.Fatal("node 3 confirmed a record while a rollback could restore its old log unnoticed")
	}
}

func TestUnregisteredProcessTakesNoRole(t *testing.T) {
	s := newMemberSite(t)
	s.node(1).close()
	n := s.launch(1, memory.New(memory.Options{}))
	shell.Env{}.Join(n.WhenCurrent)
	n.Replay(s.Newest().Topics)
	for range 2 { // the first request may be ahead of the role
		if _, err := shell.Call(t.Context(), shell.Env{}, s.replica(1), partition.DescribeProducers{}); err != nil {
			t.Fatal(err)
		}
	}
	if s.replica(1).View().IsLeader {
		t.Fatal("an empty replica leads in the epoch of its predecessor")
	}
}

func TestLeaderWithoutALeaseFencesItself(t *testing.T) {
	s := newMemberSite(t)
	s.ack(1, 1)
	s.lose(func(m seam.Message) bool { // the lease ends between the append and its flush
		if push, ok := m.Command.(partition.Replicate); ok && len(push.Batches) > 0 {
			s.node(1).expired.Store(true)
		}
		return false
	})
	if <-s.produce(1, 1) || <-s.produce(1, 0) || s.replica(1).View().Confirms {
		t.Fatal("a leader without a lease gave a weak ack or confirmed its end")
	}
	s.ack(1, -1)
	s.heal()
	s.node(1).expired.Store(false)
	s.ack(1, 1)
}

// siteWithLaggingHW has two acknowledged records, and node 2 cannot learn that the second is committed.
func siteWithLaggingHW(t *testing.T) *memberSite {
	s := newMemberSite(t)
	s.lose(func(m seam.Message) bool {
		push, ok := m.Command.(partition.Replicate)
		return ok && len(push.Batches) == 0 || m.From == 3 && m.To == 2
	})
	s.ack(1, -1)
	return s
}

func TestNewDestinationLeaderWithholdsItsEnd(t *testing.T) {
	s := siteWithLaggingHW(t)
	s.img.Store(image.Apply(s.Newest(), image.MirrorTopicChanged{ID: memberPartition.Topic, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}}))
	start := time.Now()
	s.stop(1)
	s.awaitLeader(2, 2, 3)
	if v := s.replica(2).View(); v.Role != partition.Mirroring || v.Confirms && time.Since(start) < 5*time.Second {
		t.Fatalf("%+v", v)
	}
}

func TestNewLeaderWithholdsItsEnd(t *testing.T) {
	s := siteWithLaggingHW(t)
	s.stop(1)
	s.awaitLeader(2, 2, 3)
	if v := s.replica(2).View(); v.Confirms {
		t.Fatalf("confirmed end %d after 2 records were acknowledged", v.HW)
	}
	s.heal()
	s.eventually("a confirmed end", func() bool { v := s.replica(2).View(); return v.Confirms && v.HW == 2 })
}

func TestHandoverStoresNoRefusedBatch(t *testing.T) {
	s := newMemberSite(t)
	n, left := s.node(1), make(chan error, 1)
	go func() { left <- n.Leave(t.Context()) }()
	acked := core.Offset(1)
	for <-s.produce(1, -1) {
		acked++
	}
	testenv.Must(t, <-left)
	if s.awaitLeader(2, 2, 3); s.replica(2).View().LEO != acked {
		t.Fatalf("%d records were acknowledged and %d stored", acked, s.replica(2).View().LEO)
	}
	s.stop(1)
	s.start(1, n.store)
	s.awaitLeader(1, 1, 2, 3)
}

func TestCleaningWaitsForAnUnreachableReplica(t *testing.T) {
	s := newMemberSite(t)
	copied := func(mirrored, everywhere core.Offset) func() bool {
		return func() bool {
			return !slices.ContainsFunc([]core.ReplicaID{1, 2}, func(id core.ReplicaID) bool {
				m, e := s.replica(id).Copied()
				return m != mirrored || e != everywhere
			})
		}
	}
	store := s.node(3).store
	s.stop(3)
	s.ack(1, -1)
	s.eventually("tombstones to wait for node 3", copied(2, 1))
	s.lose(func(m seam.Message) bool { return m.To == 3 })
	s.start(3, store)
	s.eventually("its old report to be void", copied(2, core.Unknown))
	shell.Env{}.Join(s.node(1).WhenCurrent)
	if _, err := shell.Call(t.Context(), shell.Env{}, s.replica(1), partition.DeleteRecords{Before: 1}); err != nil || s.replica(1).LowWatermark() != 0 {
		t.Fatalf("low watermark %d, %v", s.replica(1).LowWatermark(), err)
	}
	s.heal()
	s.eventually("node 3 to catch up", copied(2, 2))
	s.eventually("all replicas to delete", func() bool { return s.replica(1).LowWatermark() == 1 })
}

func TestCatchUpWaitsForTheFollowersDisk(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	const megabytes, limit = 100, 70
	s := newMemberSite(t)
	store := s.node(3).store
	s.stop(3)
	for range megabytes {
		if !<-s.produceValue(1, -1, strings.Repeat("x", 1e6)) {
			t.Fatal("a batch was refused")
		}
	}
	s.lose(func(m seam.Message) bool { return m.Read != nil })
	s.start(3, store)
	hung, repair := context.WithTimeout(t.Context(), time.Second)
	defer repair()
	store.Append("node/boots", nil, func(journal.Seq, error) { <-hung.Done() }) // blocks the volume's writer
	var reached atomic.Int64
	s.lose(func(m seam.Message) bool {
		if m.Read != nil && hung.Err() == nil {
			reached.Store(int64(m.Read.From))
		}
		return false
	})
	if s.awaitLeader(1, 1, 2, 3); reached.Load() > limit {
		t.Fatalf("the follower held %d MB in memory while its disk wrote nothing", reached.Load())
	}
}

func TestLastLeaderIsWaitedForOnlyIfItHasUnreplicatedAcks(t *testing.T) {
	t.Parallel()
	for name, weakAck := range map[string]bool{"acks=all": false, "acks=1": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newMemberSite(t)
			store := s.node(2).store
			s.stop(2, 3)
			if s.awaitLeader(1, 1); weakAck {
				s.ack(1, 1)
			}
			testenv.Must(t, s.node(1).Leave(t.Context()))
			s.stop(1)
			s.start(2, store)
			if leader := s.Newest().Leader(memberPartition); (leader == core.NoReplica) != weakAck {
				t.Fatalf("the leader is %d", leader)
			}
		})
	}
}
