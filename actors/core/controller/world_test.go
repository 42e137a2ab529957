package controller

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
	"lockstep/testkit/laws"
)

// world drives the machine as the shell does, keeps what a journal would keep, and feeds an image
// with what is published. Every step checks the laws of machines.
type world struct {
	t        *testing.T
	s        *State
	entries  []core.Entry
	snapshot []byte // taken after entries[:covered]
	covered  int
	img      *image.Image
}

func newWorld(t *testing.T) *world {
	return &world{t: t, s: Machine().Init(""), img: image.Empty()}
}

func (w *world) do(cmd Command) []Effect {
	w.t.Helper()
	if _, start := cmd.(RestartCluster); start {
		w.img = image.Empty() // a new process
	}
	before := w.s.snapshot()
	out := Machine().Decide(w.s, core.Now{}, cmd)
	if !slices.Equal(before, w.s.snapshot()) {
		w.t.Fatalf("deciding %#v changed the state", cmd)
	}
	partitions := w.partitions()
	for _, ev := range out.Events {
		w.apply(ev)
	}
	if w.s.multiNode() { // a fence and its elections are several events of one append
		w.checkSteps(partitions, nil)
	}
	if len(out.Early) > 0 {
		w.t.Fatalf("%#v leaves before its event is durable: %#v", cmd, out.Early)
	}
	for _, p := range ofType[Publish](out.Late) {
		w.img = image.ApplyAll(w.img, p.Facts)
		w.checkImage()
	}
	return out.Late
}

func (w *world) apply(ev Event) {
	w.t.Helper()
	before := w.partitions()
	entries := laws.Apply(w.t, Machine(), w.s, []Event{ev})
	if len(entries) == 0 {
		w.t.Fatalf("%T is not durable", ev)
	}
	w.entries = append(w.entries, entries...)
	if !w.s.multiNode() {
		w.checkSteps(before, ev)
	}
}

func (w *world) partitions() map[core.PartitionID]PartitionRecord {
	out := map[core.PartitionID]PartitionRecord{}
	for _, t := range w.s.topics {
		for _, p := range t.partitions {
			out[core.PartitionID{Topic: p.Topic, Index: p.Index}] = p
		}
	}
	return out
}

// checkSteps: what holds between any two states.
func (w *world) checkSteps(before map[core.PartitionID]PartitionRecord, ev Event) {
	w.t.Helper()
	for id, p := range w.partitions() {
		old, existed := before[id]
		_, restarted := ev.(ClusterRestarted)
		switch {
		case !existed:
		case p.LeaderEpoch < old.LeaderEpoch, p.Leader != old.Leader && p.LeaderEpoch <= old.LeaderEpoch:
			w.t.Fatalf("%v: leader %d in epoch %d became %d in epoch %d", id, old.Leader, old.LeaderEpoch, p.Leader, p.LeaderEpoch)
		case restarted && p.LeaderEpoch <= old.LeaderEpoch:
			w.t.Fatalf("%v: a process start left the epoch at %d", id, p.LeaderEpoch)
		case !reflect.DeepEqual(p, old) && p.PartitionEpoch <= old.PartitionEpoch:
			w.t.Fatalf("%v changed within partition epoch %d:\n%+v\n%+v", id, p.PartitionEpoch, old, p)
		case p.LastUnclean < old.LastUnclean:
			w.t.Fatalf("%v: last unclean epoch fell", id)
		}
		if len(p.ISR) == 0 || p.Leader != core.NoReplica && !slices.Contains(p.ISR, p.Leader) {
			w.t.Fatalf("%v: ISR %v, leader %d", id, p.ISR, p.Leader)
		}
		if p.Leader != core.NoReplica && (!w.s.brokers[p.Leader].Live || slices.Contains(p.Lossy, p.Leader)) {
			w.t.Fatalf("%v is led by %d: live %v, lossy %v", id, p.Leader, w.s.brokers[p.Leader].Live, p.Lossy)
		}
		if (p.Leader == core.NoReplica) != (p.Text != "") {
			w.t.Fatalf("%v: leader %d, text %q", id, p.Leader, p.Text)
		}
	}
}

// checkImage: a broker that heard everything knows what the controller knows, and no image ever names
// a leader that is not live.
func (w *world) checkImage() {
	w.t.Helper()
	if whole := image.ApplyAll(image.Empty(), w.s.Facts()); !whole.Equal(w.img) {
		w.t.Fatalf("the image told step by step differs:\n%+v\n%+v", w.img, whole)
	}
	for _, t := range w.img.Topics {
		for _, p := range t.Partitions {
			if p.Leader != core.NoReplica && !w.img.Brokers[p.Leader].Live {
				w.t.Fatalf("topic %s: leader %d is not live", t.Name, p.Leader)
			}
		}
	}
}

// replay is what a new process finds: everything from the start, and snapshot with tail; both agree
// with what was lived.
func (w *world) replay() {
	w.t.Helper()
	for _, snapshot := range []bool{false, true, true} {
		s, from := Machine().Init(""), 0
		if snapshot && w.snapshot != nil {
			var err error
			if s, err = Machine().Restore("", w.snapshot); err != nil {
				w.t.Fatal(err)
			}
			from = w.covered
		}
		laws.Replay(w.t, Machine(), s, w.entries[from:])
		if !slices.Equal(s.snapshot(), w.s.snapshot()) {
			w.t.Fatalf("replay (snapshot %v) differs from what was lived", snapshot)
		}
		w.s = s
	}
	w.snapshot, w.covered = w.s.snapshot(), len(w.entries)
}

func brokersUpTo(n int) []image.Broker {
	var out []image.Broker
	for id := range n {
		out = append(out, image.Broker{ID: core.ReplicaID(id + 1), Live: true, Host: "127.0.0.1", Port: int32(9092 + id)})
	}
	return out
}

// cluster is a started one with topic "t" (id 1) of one partition on replicas 1, 2, 3.
func cluster(t *testing.T, config map[string]string) *world {
	w := newWorld(t)
	w.do(RestartCluster{Cluster: "dc1", Brokers: brokersUpTo(3)})
	w.create(CreateTopic{Name: "t", Fresh: core.TopicID{1}, Partitions: -1, Replication: -1, Assignment: map[int32][]core.ReplicaID{0: {1, 2, 3}}, Config: config}, 0)
	return w
}

func (w *world) create(c CreateTopic, code int16) CreatedTopic {
	w.t.Helper()
	a := find[CreatedTopic](w.t, w.do(c))
	if int16(a.Code) != code {
		w.t.Fatalf("creating %q: code %d (%s), want %d", c.Name, a.Code, a.Text, code)
	}
	return a
}

// explained returns the code of a result, which must have a text exactly if it is an error.
func (w *world) explained(code perr.Code, text string) perr.Code {
	w.t.Helper()
	if (code == perr.None) != (text == "") {
		w.t.Errorf("code %d says %q", code, text)
	}
	return code
}

func (w *world) p() PartitionRecord { return w.s.topics[core.TopicID{1}].partitions[0] }

func (w *world) state() string {
	p := w.p()
	return fmt.Sprintf("leader %d epoch %d isr %v lossy %v unclean %d", p.Leader, p.LeaderEpoch, p.ISR, p.Lossy, p.LastUnclean)
}

func (w *world) wantState(want string) {
	w.t.Helper()
	if got := w.state(); got != want {
		w.t.Fatalf("\n got %s\nwant %s", got, want)
	}
}

var part = core.PartitionID{Topic: core.TopicID{1}}

func log(replica core.ReplicaID, epoch core.LeaderEpoch, leo core.Offset, lossy bool) ReplicaLog {
	return ReplicaLog{ID: part, Replica: replica, LastEpoch: epoch, LEO: leo, Lossy: lossy}
}

func ofType[E Effect](effects []Effect) (list []E) {
	for _, e := range effects {
		if e, ok := e.(E); ok {
			list = append(list, e)
		}
	}
	return list
}

func find[E Effect](t *testing.T, effects []Effect) E {
	t.Helper()
	list := ofType[E](effects)
	if len(list) == 0 {
		t.Fatalf("no %v among %#v", reflect.TypeFor[E](), effects)
	}
	return list[0]
}
