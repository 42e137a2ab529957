package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/node"
	"lockstep/journal"
	"lockstep/protocol/batch"
	"lockstep/testkit/testenv"
)

// compacts makes a topic in which every batch is a segment and tombstones stay no time at all, with more settings.
func (r *rig) compacts(name string, more ...string) *node.Replica {
	r.t.Helper()
	config := map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "14", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0",
	}
	for i := 0; i < len(more); i += 2 {
		config[more[i]] = more[i+1]
	}
	return r.leader(r.createTopic(controller.CreateTopic{Name: name, Partitions: 1, Replication: int16(len(r.stores)), Config: config}))
}

// put appends one batch of "key=value" for each; "key" alone is a tombstone.
func (r *rig) put(leader *node.Replica, records ...string) {
	r.t.Helper()
	for _, text := range records {
		// A leader that was just elected may refuse at first, and a client would retry.
		r.eventually("an ack of "+text, func() bool { return r.putOnce(leader, text) != nil })
	}
}

// putOnce returns nil if the record was not acknowledged.
func (r *rig) putOnce(leader *node.Replica, text string) *partition.AckProduce {
	if ack, ok := r.appendRecord(leader, batch.Batch{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, text, false); ok {
		return &ack
	}
	return nil
}

// appendRecord sends one batch with the record "key=value" and acks=all; "key" alone is a tombstone.
func (r *rig) appendRecord(leader *node.Replica, header batch.Batch, text string, inTxn bool) (ack partition.AckProduce, acked bool) {
	key, value, alive := strings.Cut(text, "=")
	one := batch.Record{Timestamp: r.Now().Wall, Key: []byte(key)}
	if alive {
		one.Value = []byte(value)
	}
	b := batch.Build(header, []batch.Record{one})
	ack, acked = ask(leader, func(ref core.RequestID) partition.Command {
		return partition.AppendBatch{Ref: ref, Batch: b, Acks: -1, Deadline: r.Now().Mono + int64(5*time.Second), Client: "test", InTxn: inTxn}
	}).(partition.AckProduce)
	return ack, acked
}

// look has every broker look at its logs once, and waits for it.
func (r *rig) look() {
	for _, b := range r.Brokers() {
		r.Env().Join(b.CompactNow)
	}
}

// shown are the records of a replica, and nothing twice or out of order.
func (r *rig) shown(replica *node.Replica) string {
	r.t.Helper()
	var out []string
	v := replica.View()
	for _, b := range r.batches(replica, v.LogStart, v.HW) {
		for _, rec := range r.recordsOf(b) {
			text := fmt.Sprintf("%d:%s", rec.Offset, rec.Key)
			if rec.Value != nil {
				text += "=" + string(rec.Value)
			}
			out = append(out, text)
		}
	}
	return strings.Join(out, " ")
}

func (r *rig) becomes(replica *node.Replica, want string) {
	r.t.Helper()
	r.eventually("a log of "+want, func() bool {
		r.look()
		return r.shown(replica) == want
	})
}

// R04: a replica that was away when a key was deleted hears of it when it is back, and not that there was no such key.
func TestTombstonesWaitForAReplicaThatIsDown(t *testing.T) {
	r := memoryRig(t, 3)
	leader := r.compacts("t")
	r.put(leader, "a=1", "b=1")
	id := leader.ID()
	p, _ := r.Newest().Partition(id)
	away := p.Replicas[2]
	answerTo(r.StopBroker, away)
	leader = r.leader(id)
	r.put(leader, "a", "c=1", "end=1")
	r.becomes(leader, "1:b=1 2:a 3:c=1 4:end=1")
	for range 20 {
		r.look()
	}
	if got := r.shown(leader); got != "1:b=1 2:a 3:c=1 4:end=1" {
		t.Fatalf("a replica is away, and the log is %s", got)
	}
	answerTo(r.StartBroker, away)
	r.becomes(leader, "1:b=1 3:c=1 4:end=1")
	back, ok := r.replica(away, id)
	if !ok {
		t.Fatal("no replica")
	}
	r.becomes(back, "1:b=1 3:c=1 4:end=1")
}

func TestCompactionRestsWhileTheNewestSegmentHasOnlyAMarker(t *testing.T) {
	r := memoryRig(t, 1)
	leader := r.compacts("t")
	r.put(leader, "a=1", "a=2")
	writer := &author{id: 7, in: &outcome{}}
	r.write(leader.ID(), writer, "b=1")
	r.end(leader.ID(), writer, true)
	r.eventually("a stable log", func() bool { return leader.View().LSO == 4 })
	r.eventually("a pass", func() bool { r.look(); return leader.View().Cleaned == 2 })
	// Each pass reads the whole log, and ends with an entry in the journal.
	entries := func() (n int) {
		streams, err := r.memory(1).Streams("partition/")
		testenv.Must(t, err)
		testenv.Must(t, r.memory(1).Replay(streams[0], func([]byte) error { return nil }, func(journal.Seq, core.Entry) error { n++; return nil }))
		return n
	}
	before := entries()
	for range 20 {
		r.look()
	}
	if added := entries() - before; added >= 20 {
		t.Errorf("20 rounds added %d entries to the journal of an idle log", added)
	}
}

// F52, M04: nothing goes of what a registered mirror has yet to get.
func TestCompactionStaysBelowRegisteredMirrors(t *testing.T) {
	r := memoryRig(t, 1)
	leader := r.compacts("t")
	gated := highwater.PublishGates{Epoch: leader.View().Epoch, Gates: []highwater.GateState{{Floor: 2}}}
	r.put(leader, "a=1", "a=2", "a=3", "a", "end=1")
	leader.PublishedGates().Store(&gated)
	r.becomes(leader, "1:a=2 2:a=3 3:a 4:end=1")
	for range 20 {
		r.look()
	}
	if got := r.shown(leader); got != "1:a=2 2:a=3 3:a 4:end=1" || leader.View().Cleaned != 2 {
		t.Fatalf("the log is %s", got)
	}
	leader.PublishedGates().Store(&highwater.PublishGates{Epoch: gated.Epoch, Gates: []highwater.GateState{{Floor: 5}}})
	r.becomes(leader, "4:end=1")
}

// R11: what was compacted on one side of a mirror only is no other history.
func TestWhatWasCompactedIsNotCompared(t *testing.T) {
	r := memoryRig(t, 1)
	leader := r.compacts("t")
	r.put(leader, "a=1", "b=1", "a=2", "end=1")
	before, err := leader.Tail(1)
	if err != nil || before < 0 {
		t.Fatal(before, err)
	}
	r.becomes(leader, "1:b=1 2:a=2 3:end=1")
	for at, want := range map[core.Offset]int64{0: broker.NoTail, 1: before} {
		if got, err := leader.Tail(at); got != want || err != nil {
			t.Errorf("at %d: %d, %v; want %d", at, got, err, want)
		}
	}
}

// A crash in a pass leaves a log that is read as before, and the next pass ends the work.
func TestACrashInAPassLosesNothing(t *testing.T) {
	r := memoryRig(t, 1)
	leader := r.compacts("t")
	for i := range 40 {
		r.put(leader, fmt.Sprint("k", i%4, "=", i))
	}
	r.put(leader, "end=1")
	id := leader.ID()
	want := "36:k0=36 37:k1=37 38:k2=38 39:k3=39 40:end=1"
	for round := range 6 {
		r.Brokers()[0].CompactNow(func() {})
		r.crash()
		leader = r.leader(id)
		// An ack does not wait for its ledger entry, so the new leader may start one record lower.
		r.eventually("the high watermark recovers", func() bool { return leader.View().HW == 41 })
		if got := r.shown(leader); !strings.HasSuffix(got, want) || leader.View().LEO != 41 {
			t.Fatalf("round %d: %s", round, got)
		}
	}
	r.becomes(leader, want)
}

// The space of what was compacted comes back, and what is left is read from a volume that was opened again.
func TestTheSpaceOfCompactedRecordsComesBack(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	r := &rig{t: t}
	dir := t.TempDir()
	v := r.startOnDisk(dir, false)
	leader := r.compacts("t")
	id, value := leader.ID(), strings.Repeat("x", 64<<10)
	for i := range 16 * 8 {
		r.put(leader, fmt.Sprint("k", i%3, "=", i, value))
	}
	r.put(leader, "end=1")
	size := func() int64 {
		sizes, err := v.Sizes([]journal.Stream{leader.Stream()})
		testenv.Must(t, err)
		return sizes[0]
	}
	if n := size(); n < 8<<20 {
		t.Fatalf("%d bytes", n)
	}
	want := fmt.Sprintf("125:k2=125%s 126:k0=126%s 127:k1=127%s 128:end=1", value, value, value)
	r.becomes(leader, want)
	if n := size(); n > 4*(64<<10) {
		t.Errorf("%d bytes of batches are left", n)
	}
	for range 20 { // into the next segment
		r.put(leader, "more="+value)
	}
	testenv.Must(t, v.Clean())
	if n := segments(t, dir); n > 5 {
		t.Errorf("%d segments of 1 MiB are left", n)
	}
	end := func() {
		c := r.Cluster
		r.Cluster = nil
		c.Close()
	}
	for _, rebuild := range []bool{false, true} {
		end()
		testenv.Must(t, v.Close())
		v = r.startOnDisk(dir, rebuild)
		leader = r.leader(id)
		if got := r.shown(leader); !strings.HasPrefix(got, want) || leader.View().LEO != 149 {
			t.Fatalf("opened again, with its index made anew: %v: %.200s", rebuild, got)
		}
	}
	end()
	v.Abandon()
}

// A pass that is due only for expired tombstones also covers newer records, however few they are.
func TestTombstonePassDoesNotReviveADeletedKey(t *testing.T) {
	r := memoryRig(t, 1)
	leader := r.compacts("t", "min.cleanable.dirty.ratio", "0.5")
	r.put(leader, "b", "a="+strings.Repeat("1", 1000), "c=1")
	r.eventually("the high watermark", func() bool { return leader.View().HW == 3 })
	r.eventually("the first pass", func() bool { r.look(); return leader.View().Cleaned >= 2 })
	r.put(leader, "a", "d=1", "e=1")
	r.eventually("the high watermark", func() bool { return leader.View().HW == 6 })
	r.eventually("the tombstones to expire", func() bool { r.look(); return leader.View().Horizon < 0 })
	if got := r.shown(leader); strings.Contains(got, "1:a=") && !strings.Contains(got, "3:a") {
		t.Error("the tombstone of key a is gone, but its old value is still in the log")
	}
}

func TestRemovalsWaitForAMirrorThatCopiesFromTheStart(t *testing.T) { // R15
	r := memoryRig(t, 1)
	leader := r.compacts("t")
	r.put(leader, "a=1", "a", "b=1", "end=1")
	r.becomes(leader, "2:b=1 3:end=1")
	mark := leader.View().Removal
	if mark.Below != 2 {
		t.Fatalf("the removal of offset 1 left the mark %+v", mark)
	}
	leader.NoteCopying()
	r.put(leader, "b", "end=2")
	// The view shows a new high watermark only after the ack.
	r.eventually("the last record in the view", func() bool { return leader.View().HW == 6 })
	for range 20 {
		leader.NoteCopying()
		r.look()
	}
	if got := r.shown(leader); got != "3:end=1 4:b 5:end=2" || leader.View().Removal != mark {
		t.Fatalf("the log is %s, with the mark %+v", got, leader.View().Removal)
	}
}
