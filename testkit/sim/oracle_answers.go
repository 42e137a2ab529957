package sim

import (
	"fmt"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/protocol/batch"
	"lockstep/protocol/perr"
)

// attempt is one produce request of a client.
type attempt struct {
	home    *process
	leader  *broker
	one     *sending
	image   *image.Image // the newest when it was sent
	sent    int64        // true time
	timeout int64
	acks    int16
	weak    partition.WeakAcks
	epoch   core.LeaderEpoch // in which its leader gated then; NoEpoch: it did not
	gates   []highwater.GateState
}

// begins notes a request as it is sent. Its gates are noted only if no earlier attempt can be mistaken for it.
func (o *oracle) begins(a *attempt, id core.PartitionID) {
	a.sent, a.epoch = o.world.now, core.NoEpoch
	a.weak = o.world.options.Topics[id.Topic[1]-1].Weak
	if r := a.leader.replicas[id]; r != nil && a.one.open == 0 && r.view.IsLeader && r.gates.Epoch == r.view.Epoch && len(r.gates.Gates) > 0 {
		a.epoch, a.gates = r.view.Epoch, r.gates.Gates
	}
	a.one.open++
}

// overdue is called when a produce has had no response for its timeout plus one second (I10).
func (o *oracle) overdue(a *attempt, id core.PartitionID) {
	if !a.home.dead && a.home.site.stalledUntil <= a.sent {
		o.world.found("I10", "a produce to %s at %s has no response after %d ms; its timeout is %d", id, a.home.site.id, (o.world.now-a.sent)/ms, a.timeout/ms)
	}
}

// answers is told of every response to a produce.
func (o *oracle) answers(a *attempt, id core.PartitionID, code perr.Code) {
	switch code {
	case perr.RequestTimedOut, perr.MirrorSyncReplicationTimeout:
		if waited := a.home.machine.stretch(o.world.now - a.sent); waited < a.timeout*9/10-ms {
			o.world.found("I09", "a produce to %s times out after %d ms of %d", id, waited/ms, a.timeout/ms)
		}
	case perr.NotEnoughReplicas, perr.InvalidRequiredAcks, perr.ReadOnlyTopic, perr.LeaderNotAvailable, perr.UnknownTopicOrPartition, perr.UnknownTopicId:
		a.one.open-- // said before anything was appended
	default:
	}
}

// granted is I08: what acks=1 meets on a partition that gates. It returns the acks that were kept.
func (o *oracle) granted(a *attempt, r *replica, one batch.Batch, base core.Offset) int16 {
	if a.acks == -1 || a.epoch == core.NoEpoch || r.highwater.state == nil {
		return a.acks
	}
	now := highwater.Describe(r.highwater.state)
	if !now.Leading || now.Epoch != a.epoch || !a.gatedSince(now.Gates.Gates) {
		return a.acks
	}
	return o.grantedWeakly(a, r, core.Offset(base)+core.Offset(one.LastOffsetDelta))
}

// gatedSince says that one registration gated all the time: between two of them a batch is appended as if there were none.
func (a *attempt) gatedSince(now []highwater.GateState) bool {
	for _, g := range now {
		for _, was := range a.gates {
			if g.Key == was.Key && g.Epoch == was.Epoch {
				return true
			}
		}
	}
	return false
}

func (o *oracle) grantedWeakly(a *attempt, r *replica, last core.Offset) int16 {
	switch a.weak {
	case partition.WeakRefuse:
		o.world.found("I08", "%s grants acks=%d up to %d, and its topic refuses that while it is gated", r.id, a.acks, last)
	case partition.WeakUpgrade:
		if hw := o.truth(r.id).topHW[r.broker.home.site.index]; hw <= last {
			o.world.found("I08", "%s grants acks=%d up to %d, its topic makes that acks=all, and HW is %d", r.id, a.acks, last, hw)
		}
		return -1
	default:
		r.truth.weak++
	}
	return a.acks
}

// weaklyCounted is the rest of I08, once a run has come to rest: every grant that nothing protects was stamped as such.
func (o *oracle) weaklyCounted(r *replica) {
	if r.truth.weak > 0 {
		o.world.found("I08", "%s: %d answers to acks=1 of %s were given while it was gated, and not stamped UNPROTECTED", r.broker.home.site.id, r.truth.weak, r.id)
	}
}

// blames is I09: an error names who is behind, and why.
func (o *oracle) blames(r *replica, e highwater.Refuse) {
	now := highwater.Describe(r.highwater.state)
	switch e.Code {
	case perr.MirrorSyncReplicationTimeout:
		var base core.Offset
		var name string
		if _, err := fmt.Sscanf(e.Text, "appended at offset %d, not yet durable on %s", &base, &name); err != nil {
			o.world.found("I09", "%s answers %q, which names no mirror", r.id, e.Text)
			return
		}
		o.blamesMirror(r, now, base, name)
	case perr.RequestTimedOut:
		var base core.Offset
		if _, err := fmt.Sscanf(e.Text, "appended at offset %d, not yet durable on the in-sync", &base); err != nil || len(now.Gates.Gates) == 0 {
			return
		}
		for _, member := range now.Replicas {
			if member.LEO < base+mostRecords {
				return
			}
		}
		o.world.found("I09", "%s answers %q, and all its replicas are past that: %v", r.id, e.Text, now.Replicas)
	case perr.NotEnoughRemoteReplicasAfterAppend:
		if !o.world.replicationRun() {
			return // only those record which sites had too few replicas
		}
		for _, d := range o.world.sites[1:] {
			if strings.Contains(e.Text, "mirror "+string(mirrorName(d))+" ") && o.truth(r.id).under&siteBit(d.index) != 0 {
				return
			}
		}
		o.world.found("I09", "%s answers %q, and that mirror never had too few in-sync replicas", r.id, e.Text)
	default:
	}
}

func (o *oracle) blamesMirror(r *replica, now highwater.Description, base core.Offset, name string) {
	floor := core.Unknown - 1
	for _, g := range now.Gates.Gates {
		if string(g.Key.Mirror) == name {
			floor = g.Floor
		}
	}
	for _, g := range now.Gates.Gates {
		if g.Floor < floor || floor < core.Unknown {
			o.world.found("I09", "%s names mirror %s for offset %d, and its gates are %v", r.id, name, base, now.Gates.Gates)
			return
		}
	}
	s := r.broker.home.site
	isr, _ := o.electable(s, r.id)
	for _, broker := range isr {
		if end := s.ends(broker, r.id); end <= base {
			o.world.found("I09", "%s names mirror %s for offset %d, and its own in-sync broker %d ends at %d", r.id, name, base, broker, end)
			return
		}
	}
}

// appeared is I11: a record is in a log with the bytes that were sent, in its partition, and not at all if every try was
// refused before it was appended.
func (o *oracle) appeared(s *site, id core.PartitionID, b batch.Batch, v uint64) {
	known := o.values[v]
	switch {
	case known == nil || known.at != id:
		o.world.found("I11", "%s: the value %x is at offset %d of %s, where nobody sent it", s.id, v, b.BaseOffset, id)
	case known.sending.batch.CRC != b.CRC:
		o.world.found("I11", "%s: the value %x is at offset %d of %s with other bytes than were sent", s.id, v, b.BaseOffset, id)
	case known.sending.open == 0 && !known.acked:
		o.world.found("I11", "%s: the value %x is at offset %d of %s, and every try to send it was refused before it was appended", s.id, v, b.BaseOffset, id)
	}
}
