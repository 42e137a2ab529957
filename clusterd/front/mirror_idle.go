package front

import (
	"slices"

	"lockstep/actors/broker"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
)

// A mirror refreshes one partition of a topic and names the topic's idle subscriptions with it. The refresh checks what
// they share: permissions, the registration and the ledger. For each of the others it remains to check that its leader,
// its log and its gates are the ones that its last entry described.

// entryBasis is what an entry of a response was derived from. It is read before the entry, so that a concurrent change
// makes it outdated. The zero value is never current.
type entryBasis struct {
	topic        *image.Topic // in the controller's newest image; any election replaces it
	revision     broker.Revision
	registration int64 // under which the entry said that the leader gates; 0 if it did not
}

func (a *answer) basisOf(sub *subscription) entryBasis {
	if !sub.refresh {
		return entryBasis{}
	}
	replica, ok := a.front.broker.Replica(sub.id)
	if !ok {
		return entryBasis{}
	}
	basis := entryBasis{topic: a.front.cluster.Newest().Topics[sub.id.Topic], revision: replica.Revision()}
	// A gate that refuses writes may have missed the floor that ends this, and only a full refresh brings that floor again.
	if slices.ContainsFunc(replica.Gates().Gates, func(g highwater.GateState) bool { return g.Key == a.mirror.key && (g.UnderMin || g.DiskFull) }) {
		return entryBasis{}
	}
	return basis
}

// confirmIdle completes the entry of sub. It must run after the entry's evidence was composed: a partition that is
// unchanged now was gated at that evidence's T (C4).
func (s *mirrorStream) confirmIdle(a *answer, sub *subscription, basis entryBasis, out *answeredPartition) {
	idle := sub.idle
	sub.idle, sub.basis = nil, entryBasis{}
	if sub.removed || out.Evidence == nil || len(out.Records) > 0 {
		return
	}
	if out.Evidence.Gating {
		basis.registration = out.Evidence.RegistrationEpoch
	}
	sub.basis = basis
	topic := a.front.cluster.Newest().Topics[sub.id.Topic]
	out.Unchanged = slices.DeleteFunc(idle, func(number int64) bool {
		other := s.byNumber[number]
		return other == nil || other.lane != sub.lane || !other.unchanged(topic, basis.registration) && confirmOnlyUnchanged
	})
}

func (sub *subscription) unchanged(topic *image.Topic, registration int64) bool {
	return topic != nil && sub.basis.topic == topic && sub.basis.registration == registration &&
		sub.parked.replica != nil && sub.parked.replica.UnchangedSince(&sub.basis.revision)
}
