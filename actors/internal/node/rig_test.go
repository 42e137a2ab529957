package node_test

import (
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/node"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/journal/quorum"
	"lockstep/journal/volume"
	"lockstep/protocol/batch"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

// rig is one cluster of a test, over whatever journals it is given.
type rig struct {
	t       *testing.T
	manual  bool // a clock that stands still
	stores  []journal.Volume
	control journal.Journal
	exits   chan string
	log     io.Writer // nil: its end is shown when the test fails
	// settings are what the process is started with.
	settings  map[string]string
	intercept broker.Interceptor
	*broker.Cluster
}

func memoryRig(t *testing.T, brokers int) *rig { return (&rig{t: t}).inMemory(brokers) }

func (r *rig) inMemory(brokers int) *rig {
	r.control = memory.New(memory.Options{})
	for range brokers {
		r.stores = append(r.stores, memory.New(memory.Options{}))
	}
	r.start()
	return r
}

func (r *rig) memory(broker core.ReplicaID) *memory.Journal {
	return r.stores[broker-1].(*memory.Journal)
}

// start is a process start over the journals as they are.
func (r *rig) start() {
	r.t.Helper()
	r.exits = make(chan string, 10)
	var clock shell.Clock = shell.NewManualClock(core.Now{Mono: 1, Wall: 1})
	if !r.manual {
		real := shell.NewRealClock()
		r.t.Cleanup(real.Close)
		clock = real
	}
	var logger *slog.Logger
	if r.log != nil {
		logger = slog.New(slog.NewTextHandler(r.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	} else {
		end := &lastLines{}
		logger = slog.New(slog.NewTextHandler(end, nil))
		r.t.Cleanup(func() {
			if r.t.Failed() {
				r.t.Logf("the end of the log:\n%s", end)
			}
		})
	}
	o := broker.Options{Cluster: "dc1", Control: r.control, Clock: clock, Logger: logger, Groups: group.DefaultSettings(), Settings: r.settings,
		Intercept: r.intercept, Exit: func(reason string) { r.exits <- reason }}
	for i, store := range r.stores {
		o.Volumes = append(o.Volumes, broker.Volume{ID: core.ReplicaID(i + 1), Store: store, Dir: r.t.TempDir(), Host: "127.0.0.1", Port: int32(9092 + i)})
	}
	c, err := broker.Start(o)
	testenv.Must(r.t, err)
	r.Cluster = c
	r.t.Cleanup(func() {
		if r.Cluster == c {
			c.Close()
		}
	})
}

// crash is kill -9, or a power loss: memory journals keep what was durable.
func (r *rig) crash() {
	for i := range r.stores {
		r.stores[i] = r.memory(core.ReplicaID(i + 1)).Crash()
	}
	r.control = r.control.(*memory.Journal).Crash()
	r.start()
}

func (r *rig) eventually(what string, cond func() bool) {
	r.t.Helper()
	eventually.True(r.t, what, cond, r.describe)
}

func (r *rig) describe() string {
	text := ""
	for _, b := range r.Brokers() {
		for _, replica := range b.Replicas() {
			p, _ := r.Newest().Partition(replica.ID())
			text += fmt.Sprintf("broker %d: %+v\n  gates %+v\n  image %+v\n", b.ID(), replica.View(), replica.Gates(), p)
		}
	}
	return text
}

// answerTo calls an asynchronous method and waits for its reply.
func answerTo[C any](method func(C, func(any)), command C) any {
	answer := make(chan any, 1)
	method(command, func(a any) { answer <- a })
	return <-answer
}

// ask sends a command to a replica and waits for its reply.
func ask(replica *node.Replica, build func(core.RequestID) partition.Command) any {
	answer := make(chan any, 1)
	replica.Ask(build, func(a any) { answer <- a })
	return <-answer
}

// mustDo runs a command of the controller to its end.
func mustDo[C any](t *testing.T, method func(C, func(any)), command C) {
	t.Helper()
	if done, ok := answerTo(method, command).(controller.Done); !ok || done.Code != 0 {
		t.Fatalf("%+v: %+v", command, done)
	}
}

// createTopic makes a topic and returns its first partition.
func (r *rig) createTopic(c controller.CreateTopic) core.PartitionID {
	r.t.Helper()
	created, ok := answerTo(r.CreateTopic, c).(controller.CreatedTopic)
	if !ok || created.Code != 0 {
		r.t.Fatalf("create %s: %+v", c.Name, created)
	}
	return core.PartitionID{Topic: created.Topic.ID}
}

// create makes a topic of one partition on all brokers, led by one of them in a settled ISR.
func (r *rig) create(name string) core.PartitionID {
	r.t.Helper()
	id := r.createTopic(controller.CreateTopic{Name: name, Partitions: 1, Replication: int16(len(r.stores))})
	r.leader(id)
	return id
}

// ordersRig starts brokers in memory with the topic orders, and returns its partition and leader.
func ordersRig(t *testing.T, brokers int) (*rig, core.PartitionID, *node.Replica) {
	t.Helper()
	r := memoryRig(t, brokers)
	id := r.create("orders")
	return r, id, r.leader(id)
}

// leader waits until the newest leader serves.
func (r *rig) leader(id core.PartitionID) *node.Replica {
	r.t.Helper()
	var leader *node.Replica
	r.eventually("a leader that serves", func() bool {
		l, ok := r.Leader(id)
		if !ok {
			return false
		}
		leader = l
		p, _ := r.Newest().Partition(id)
		v := l.View()
		return v.IsLeader && v.Epoch == p.LeaderEpoch && l.Gates().Epoch == p.LeaderEpoch
	})
	return leader
}

// Brokers, Broker and Leader return the types behind those of package broker.
func (r *rig) Brokers() (list []*node.Node) {
	for _, b := range r.Cluster.Brokers() {
		list = append(list, (*node.Node)(b))
	}
	return list
}

func (r *rig) Broker(id core.ReplicaID) (*node.Node, bool) {
	b, ok := r.Cluster.Broker(id)
	return (*node.Node)(b), ok
}

func (r *rig) Leader(id core.PartitionID) (*node.Replica, bool) {
	leader, ok := r.Cluster.Leader(id)
	return (*node.Replica)(leader), ok
}

func (r *rig) replica(on core.ReplicaID, id core.PartitionID) (*node.Replica, bool) {
	return r.Brokers()[on-1].Replica(id)
}

func (r *rig) isr(id core.PartitionID) []core.ReplicaID {
	p, _ := r.Newest().Partition(id)
	return slices.Sorted(slices.Values(p.ISR))
}

// produce sends one record batch and returns its answer.
func (r *rig) produce(replica *node.Replica, acks int16, value string) any {
	return <-r.send(replica, acks, value)
}

func (r *rig) send(replica *node.Replica, acks int16, value string) chan any {
	answer := make(chan any, 1)
	replica.Ask(func(ref core.RequestID) partition.Command {
		return partition.AppendBatch{Ref: ref, Batch: records(value), Acks: acks, Deadline: r.Now().Mono + int64(5*time.Second), Client: "test"}
	}, func(a any) { answer <- a })
	return answer
}

// mustAck produces with acks=all and returns the offset.
func (r *rig) mustAck(replica *node.Replica, value string) core.Offset {
	r.t.Helper()
	ack, ok := r.produce(replica, -1, value).(partition.AckProduce)
	if !ok {
		r.t.Fatalf("%s was not acknowledged: %+v\n%s", value, ack, r.describe())
	}
	return ack.Base
}

// wantAck waits for the answer to a produce, which must be an ack.
func (r *rig) wantAck(answer <-chan any) {
	r.t.Helper()
	a := <-answer
	if _, ok := a.(partition.AckProduce); !ok {
		r.t.Fatalf("got %+v, want an ack", a)
	}
}

func records(value string) batch.Batch {
	return batch.Build(batch.Batch{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, []batch.Record{{Value: []byte(value)}})
}

// values reads every record of a replica below its LEO.
func (r *rig) values(replica *node.Replica) []string {
	r.t.Helper()
	var list []string
	v := replica.View()
	for _, b := range r.batches(replica, v.LogStart, v.LEO) {
		for _, rec := range r.recordsOf(b) {
			list = append(list, string(rec.Value))
		}
	}
	return list
}

// batches reads a range of a replica's log, in which no offset may be missing or repeated.
func (r *rig) batches(replica *node.Replica, from, below core.Offset) (list []batch.Batch) {
	r.t.Helper()
	for at := from; at < below; {
		stored, err := replica.Read(at, below, 1<<20)
		if err != nil || len(stored) == 0 {
			r.t.Fatalf("read %d of %d: %v", at, below, err)
		}
		for _, s := range stored {
			if s.Base != at {
				r.t.Fatalf("a batch begins at %d, want %d", s.Base, at)
			}
			b, _, err := batch.Parse(s.Bytes)
			testenv.Must(r.t, err)
			list, at = append(list, b), s.Last+1
		}
	}
	return list
}

func (r *rig) recordsOf(b batch.Batch) (list []batch.Record) {
	r.t.Helper()
	testenv.Must(r.t, b.Each(0, func(rec batch.Record) bool {
		list = append(list, rec)
		return true
	}))
	return list
}

// startOnDisk starts one broker on a real volume in dir, with segments of 1 MiB.
func (r *rig) startOnDisk(dir string, rebuild bool) *volume.Volume {
	r.t.Helper()
	var cluster atomic.Pointer[broker.Cluster]
	v, err := volume.Open(volume.Options{Dir: dir, Cluster: "dc1", Broker: 1, SegmentBytes: 1 << 20, MemTableBytes: 1 << 20, Retention: -1, Reserve: 1, Spares: 1,
		Rebuild: rebuild, OnSwitch: func(uint64) {
			if c := cluster.Load(); c != nil {
				c.Snapshot(1)
			}
		}})
	testenv.Must(r.t, err)
	r.t.Cleanup(v.Abandon)
	q, err := quorum.Open([]quorum.Member{{ID: 1, Journal: v}}, quorum.Options{})
	testenv.Must(r.t, err)
	r.stores, r.control = []journal.Volume{v}, q
	r.start()
	cluster.Store(r.Cluster)
	return v
}

// segments counts the segment files of the volume in dir.
func segments(t *testing.T, dir string) int {
	t.Helper()
	names, err := fs.Glob(os.DirFS(filepath.Join(dir, "log")), "*.seg")
	testenv.Must(t, err)
	return len(names)
}
