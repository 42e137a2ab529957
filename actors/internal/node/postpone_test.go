package node_test

import (
	"slices"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/node"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/batch"
)

const takeoverEpoch = 1024

// idleMirror returns the leader of a mirrored partition whose one record is committed on all three brokers.
func idleMirror(t *testing.T) (*rig, *node.Replica) {
	t.Helper()
	r := memoryRig(t, 3)
	leader := r.mirrored("orders")
	r.copyUpTo(leader, 5, "mirrored", 1)
	r.eventually("every replica shows the record", func() bool {
		return !slices.ContainsFunc(r.Brokers(), func(b *node.Node) bool { return b.Replicas()[0].View().HW < 1 })
	})
	return r, leader
}

func replyTo[C any, R core.Reply](r *rig, to shell.Target[C], request shell.Request[C, R]) R {
	r.t.Helper()
	reply, err := shell.Call(r.t.Context(), r.Env(), to, request)
	if err != nil {
		r.t.Fatal(err)
	}
	return reply
}

func nextMirrored(ref core.RequestID) partition.Command {
	return partition.AppendMirrored{Ref: ref, Session: 1, SourceEpoch: 5, Batches: []batch.Batch{records("late").Stamped(1, 5)}, SourceHW: 1}
}

// takeOver runs the steps of a failover, and returns the leader's answer to the fence.
func (r *rig) takeOver(leader *node.Replica) partition.MirrorFenced {
	r.t.Helper()
	id := leader.ID()
	show := func(state image.MirrorState) {
		topic := image.MirrorTopic{Mirror: "dr", State: state, Session: 1, Opening: state != image.MirrorStopped}
		r.Brokers()[0].Control().(control.Server).Publish([]image.Fact{image.MirrorTopicChanged{ID: id.Topic, Topic: topic}})
		for _, b := range r.Brokers() {
			r.Env().Join(b.WhenCurrent)
		}
	}
	fenced := replyTo(r, leader, partition.FenceMirror{Session: 1})
	show(image.MirrorMirroring)
	replyTo(r, r.ToController(), controller.RaiseEpochs{Partitions: []controller.MinEpoch{{ID: id, Min: takeoverEpoch, Takeover: true}}})
	show(image.MirrorStopping)
	if !replyTo(r, leader, partition.WritePidReset{MinEpoch: takeoverEpoch}).OK {
		r.t.Fatalf("the reset was refused\n%s", r.describe())
	}
	show(image.MirrorStopped)
	return fenced
}

// journaled counts the entries of all partition streams, once the volumes have written what they were given.
func (r *rig) journaled() (entries int) {
	r.t.Helper()
	for _, b := range r.Brokers() {
		replica := b.Replicas()[0]
		replyTo(r, replica, partition.ExportTransactions{})
		err := r.memory(b.ID()).Replay(replica.Stream(), func([]byte) error { return nil }, func(journal.Seq, core.Entry) error { entries++; return nil })
		if err != nil {
			r.t.Fatal(err)
		}
	}
	return entries
}

func TestIdlePartitionTakesOverAtItsFirstWrite(t *testing.T) {
	for name, acks := range map[string]int16{"acks=all": -1, "acks=1": 1} {
		t.Run(name, func(t *testing.T) {
			r, leader := idleMirror(t)
			before := r.journaled()
			if fenced := r.takeOver(leader); !fenced.OK || fenced.LME != 5 || fenced.LEO != 1 {
				t.Errorf("the fence reports %+v", fenced)
			}
			if v := leader.View(); v.Role != partition.Writable || v.Epoch != takeoverEpoch || v.HW != 1 || !v.Confirms {
				t.Errorf("readers see %+v", v)
			}
			if added := r.journaled() - before; added != 0 {
				t.Errorf("the takeover journaled %d entries", added)
			}
			if ack, ok := r.produce(leader, acks, "local").(partition.AckProduce); !ok || ack.Base != 2 {
				t.Fatalf("want the first write behind the reset marker, got %+v\n%s", ack, r.describe())
			}
			r.eventually("every replica has the write", func() bool {
				return !slices.ContainsFunc(r.Brokers(), func(b *node.Node) bool { return b.Replicas()[0].View().HW < 3 })
			})
		})
	}
}

func TestIdleTakeoverSurvivesTheLossOfItsLeader(t *testing.T) {
	r, leader := idleMirror(t)
	r.takeOver(leader)
	r.Env().Join(func(done func()) { r.StopBroker(leader.Broker(), func(any) { done() }) })
	if base := r.mustAck(r.leader(leader.ID()), "local"); base != 2 {
		t.Errorf("the first write is at offset %d, want 2, behind the reset marker", base)
	}
}

func TestIdleFenceRefusesALateResponse(t *testing.T) {
	r, leader := idleMirror(t)
	replyTo(r, leader, partition.FenceMirror{Session: 1})
	if a := r.mirrorAsk(leader, nextMirrored); a.Outcome != partition.MirrorStale {
		t.Errorf("after the fence: %+v", a)
	}
}

func TestFenceWaitsForABatchInFlight(t *testing.T) {
	r, leader := idleMirror(t)
	r.memory(leader.Broker()).SetLatency(200 * time.Millisecond)
	leader.Ask(nextMirrored, func(any) {})
	if fenced := replyTo(r, leader, partition.FenceMirror{Session: 1}); fenced.LEO != 2 {
		t.Errorf("the fence reports %+v, want the end at 2", fenced)
	}
}
