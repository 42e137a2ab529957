package sim

import (
	"encoding/base64"
	"fmt"
	"strings"

	shipped "lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
)

// replica is the oracles' view of one partition at one broker.
type replica struct {
	id        core.PartitionID
	broker    *broker
	log       *diskStream
	partition *partitionActor
	highwater *highwaterActor
	shipped   *shipped.Replica

	view   partition.View
	gates  highwater.PublishGates
	truth  replicaTruth
	viewed bool // the oracle has yet to compare the view with the disk
}

// replicaNamed finds or adds the replica of an actor called KIND/TOPIC/INDEX/broker-N.
func (p *process) replicaNamed(actorID string) *replica {
	var kind, topic string
	var id core.PartitionID
	var at core.ReplicaID
	if _, err := fmt.Sscanf(strings.ReplaceAll(actorID, "/", " "), "%s %s %d broker-%d", &kind, &topic, &id.Index, &at); err != nil {
		panic(err)
	}
	if _, err := base64.RawURLEncoding.Decode(id.Topic[:], []byte(topic)); err != nil {
		panic(err)
	}
	b := p.broker(at)
	if b.replicas[id] == nil {
		b.replicas[id] = &replica{id: id, broker: b, highwater: &highwaterActor{}, log: b.disk.stream(p.site.stream(at, id)), gates: highwater.PublishGates{Epoch: core.NoEpoch}}
	}
	return b.replicas[id]
}

func (r *replica) panic() {
	r.broker.home.site.stall(0)
	r.partition.box.PostUserMessage(injectedPanic{})
}

func (r *replica) watchPartition(a *partitionActor) {
	w, o := a.home.world, a.home.world.oracle
	r.partition = a
	before(&a.box.ended, func(stopped bool) {
		if r.view = (partition.View{}); stopped {
			delete(r.broker.replicas, r.id)
		}
	})
	perform := a.spec.Perform
	a.spec.Perform = func(f partition.Effect) {
		perform(f)
		if e, ok := f.(partition.PublishView); ok && w.story == nil {
			r.viewPublished(e.View)
		}
	}
	if !w.replicationRun() {
		decide := a.spec.Machine.Decide
		a.spec.Machine.Decide = func(s *partition.State, now core.Now, cmd partition.Command) (held core.Outcome[partition.Event, partition.Effect]) {
			if c, ok := cmd.(partition.AppendBatch); ok && c.Batch.IsTransactional() && w.faults.holdsVerifiedBatch != nil {
				w.faults.holdsVerifiedBatch(func() { a.Tell(cmd) })
				return held
			}
			return decide(s, now, cmd)
		}
		return
	}
	before(&a.spec.Observe, func(ev partition.Event) { o.partitionEvent(r, ev) })
	appends := map[core.RequestID]*attempt{}
	a.beforeDecide(func(cmd partition.Command) {
		if c, ok := cmd.(partition.AppendBatch); ok {
			appends[c.Ref] = o.values[values(c.Batch)[0]].sending.attempt
		}
	})
	before(&a.spec.Replying, func(f partition.Effect) {
		switch e := f.(type) {
		case partition.AckProduce:
			try := appends[e.Ref]
			try.one.acked = append(try.one.acked, e.Base)
			o.acked(r, try.one.batch, o.granted(try, r, try.one.batch, e.Base), e.Base)
		case partition.MirrorAnswered:
			if e.Outcome == partition.MirrorDiverged {
				o.divergedAt(a.home, r.id, e.Text)
			}
		default: // checked by whoever asked
		}
	})
}

// viewPublished prefers the view that readers get, because the broker may raise the machine's high watermark.
func (r *replica) viewPublished(v partition.View) {
	if r.shipped == nil && r.broker.home.cluster != nil {
		r.shipped, _ = r.broker.shipped().Replica(r.id)
	}
	if r.shipped != nil {
		v = r.shipped.View()
	}
	r.broker.home.world.oracle.view(r, r.view, v)
	r.view = v
}

func (r *replica) watchHighWatermark(a *highwaterActor) {
	w, o := a.home.world, a.home.world.oracle
	r.highwater = a
	perform := a.spec.Perform
	a.spec.Perform = func(f highwater.Effect) {
		if e, ok := f.(highwater.ProposeISR); !ok || !w.faults.removing(r, e, func() { perform(f) }) {
			perform(f)
		}
	}
	switch {
	case w.story != nil:
		return
	case w.ops != nil:
		before(&a.spec.Observe, func(ev highwater.Event) { w.ops.model.highwaterEvent(r, ev) })
	default:
		before(&a.spec.Observe, func(ev highwater.Event) { o.highwaterEvent(r, ev) })
	}
	before(&a.spec.Perform, func(f highwater.Effect) {
		switch e := f.(type) {
		case highwater.Refuse:
			o.blames(r, e)
		case highwater.PublishFloor:
			o.floorStated(r, e)
		case highwater.PublishGates:
			if r.gates = e; len(e.Gates) == 0 {
				r.truth.weak = 0
			}
		default: // promises nothing
		}
	})
}
