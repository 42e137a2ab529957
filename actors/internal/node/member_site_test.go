package node_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/cleaner"
	"lockstep/actors/internal/node"
	"lockstep/actors/internal/seam"
	"lockstep/actors/internal/stats"
	"lockstep/actors/shell"
	"lockstep/journal/memory"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

var memberPartition = core.PartitionID{Topic: core.TopicID{1}}

// memberSite runs three member nodes and the controller's machine, with leases and messages in the test's hands.
// The embedded seams are nil, so a node panics if it reads shared watermarks or another node's status.
type memberSite struct {
	seam.Control
	seam.Peers
	t     *testing.T
	img   atomic.Pointer[image.Image]
	nodes [4]atomic.Pointer[memberNode]
	drop  atomic.Pointer[func(seam.Message) bool]
	boots int64

	markInterval time.Duration // of nodes started from now on
	marks        atomic.Int64
	marksToLose  atomic.Int64

	mu    sync.Mutex
	state *controller.State
}

type memberNode struct {
	*node.Node
	store   *memory.Journal
	epoch   int64
	expired atomic.Bool
	close   func()
}

func newMemberSite(t *testing.T) *memberSite {
	s := &memberSite{t: t, markInterval: time.Hour, state: controller.Machine().Init("")}
	s.img.Store(image.Empty())
	s.tell(controller.BeginTerm{Cluster: "east", Controller: 1})
	for id := range core.ReplicaID(3) {
		s.start(id+1, memory.New(memory.Options{}))
	}
	s.tell(controller.CreateTopic{Name: "t", Fresh: memberPartition.Topic, Partitions: 1, Replication: -1})
	s.awaitLeader(1, 1, 2, 3)
	s.ack(1, -1)
	return s
}

func (s *memberSite) Newest() *image.Image              { return s.img.Load() }
func (s *memberSite) FullVolumes() []core.ReplicaID     { return nil }
func (s *memberSite) SawProducerIDs(map[int32]int64)    {}
func (s *memberSite) Report(registration.Command)       {}
func (s *memberSite) ProposeISR(c controller.ChangeISR) { s.tell(c) }
func (s *memberSite) tell(c controller.Command)         { s.AskController(0, c, func(any) {}) }
func (s *memberSite) CleanLimit(*image.Image, core.PartitionID, core.Offset) core.Offset {
	return core.Unknown
}

func (s *memberSite) AskController(_ core.RequestID, cmd controller.Command, reply func(any)) {
	if _, mark := cmd.(controller.NoteVolumeMark); mark && s.marksToLose.Add(-1) >= 0 {
		reply(shell.Failed{Text: "no controller"})
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out := controller.Machine().Decide(s.state, core.Now{}, cmd)
	for _, ev := range out.Events {
		controller.Machine().Apply(s.state, ev)
		if _, ok := ev.(controller.VolumeMarked); ok {
			s.marks.Add(1)
		}
	}
	for _, effect := range out.Late {
		if p, ok := effect.(controller.Publish); ok {
			s.img.Store(image.ApplyAll(s.Newest(), p.Facts))
			for i := range s.nodes {
				if n := s.nodes[i].Load(); n != nil {
					n.Update(seam.ImageUpdate{Image: s.Newest(), Facts: p.Facts})
				}
			}
		} else if _, ok := effect.(core.Reply); ok {
			reply(effect)
		}
	}
}

func (s *memberSite) Send(m seam.Message) {
	if n, drop := s.node(m.To), s.drop.Load(); n != nil && (drop == nil || !(*drop)(m)) {
		n.Receive(m)
	}
}

func (s *memberSite) lose(drop func(seam.Message) bool) { s.drop.Store(&drop) }

func (s *memberSite) heal() {
	s.drop.Store(nil)
	for id := range core.ReplicaID(3) {
		if n := s.node(id + 1); n != nil {
			n.Reconnected(s.Newest().Leader(memberPartition))
		}
	}
}

func (s *memberSite) node(id core.ReplicaID) *memberNode { return s.nodes[id].Load() }

func (s *memberSite) launch(id core.ReplicaID, store *memory.Journal) *memberNode {
	s.boots++
	n, clock := &memberNode{store: store, epoch: s.boots}, shell.NewRealClock()
	s.t.Cleanup(clock.Close)
	n.Node = node.New(shell.NewSystem(clock, slog.New(slog.DiscardHandler)), s, s, node.Config{
		ID: id, Store: store, Stats: stats.NewRecorder(clock), CacheBytes: 1 << 20,
		Cleaner:    cleaner.Config{RetentionCheckMs: 60_000, Turn: make(chan struct{}, 1)},
		Member:     &node.Member{Boot: core.Incarnation{byte(s.boots)}, Volume: [16]byte{byte(id)}, Lease: func() (int64, bool) { return n.epoch, !n.expired.Load() }},
		FloorMoved: func(core.PartitionID, highwater.PublishFloor) {}, GatesChanged: func(core.PartitionID) {},
	})
	n.SetMarkInterval(s.markInterval)
	n.close = sync.OnceFunc(n.Close)
	s.t.Cleanup(n.close)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[id].Store(n)
	n.Update(seam.ImageUpdate{Image: s.Newest()})
	return n
}

func (s *memberSite) start(id core.ReplicaID, store *memory.Journal) {
	s.t.Helper()
	testenv.Must(s.t, s.launch(id, store).Join(s.t.Context()))
}

// stop closes nodes and then ends their leases together.
func (s *memberSite) stop(ids ...core.ReplicaID) {
	members := map[core.ReplicaID]int64{}
	for id := core.ReplicaID(1); id <= 3; id++ {
		if n := s.node(id); slices.Contains(ids, id) {
			s.nodes[id].Store(nil)
			n.close()
		} else if n != nil {
			members[id] = n.epoch
		}
	}
	s.tell(controller.FenceNodes{Members: members})
}

func (s *memberSite) eventually(what string, cond func() bool) {
	s.t.Helper()
	eventually.True(s.t, what, cond, func() string { return fmt.Sprintf("%+v", s.Newest().Topics[memberPartition.Topic]) })
}

func (s *memberSite) replica(id core.ReplicaID) *node.Replica {
	r, _ := s.node(id).Replica(memberPartition)
	return r
}

func (s *memberSite) awaitLeader(id core.ReplicaID, isr ...core.ReplicaID) {
	s.t.Helper()
	s.eventually("the leader", func() bool {
		p, _ := s.Newest().Partition(memberPartition)
		r := s.replica(id)
		return p.Leader == id && slices.Equal(p.ISR, isr) && r != nil && r.View().Epoch == p.LeaderEpoch && r.Gates().Epoch == p.LeaderEpoch
	})
}

// produce reports whether one record was acknowledged.
func (s *memberSite) produce(id core.ReplicaID, acks int16) chan bool {
	return s.produceValue(id, acks, "x")
}

func (s *memberSite) produceValue(id core.ReplicaID, acks int16, value string) chan bool {
	acked := make(chan bool, 1)
	shell.Ask(s.replica(id), partition.AppendBatch{Batch: records(value), Acks: acks}, func(reply partition.ProduceReply, _ *shell.Failed) {
		_, ok := reply.(partition.AckProduce)
		acked <- ok
	})
	return acked
}

func (s *memberSite) ack(id core.ReplicaID, acks int16) {
	s.t.Helper()
	if !<-s.produce(id, acks) {
		s.t.Fatalf("node %d refused acks=%d", id, acks)
	}
}
