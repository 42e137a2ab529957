package orders

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
)

// A stop changes nothing in a mirrored log that is fully committed and has no open transaction. The replicas of such an
// idle partition therefore postpone their new roles until it is used, as a broker with a lagging image would (C9).

// LeaderMayPostpone reports whether the leader that p names may go on without its role in img. v is its last view as a
// mirror. fenced is the session that a stop has ended, or 0; the fence can arrive before the image that shows the stop.
func LeaderMayPostpone(img *image.Image, id core.PartitionID, p image.Partition, v *partition.View, fenced core.MirrorSession) bool {
	m, mirrored := img.Mirrors[id.Topic]
	stopping := !mirrored || m.Opening || m.State == image.MirrorStopped || m.Session <= fenced
	sameTerm := p.LeaderEpoch == v.Epoch && Role(img, id.Topic) == partition.Mirroring || InTakeoverEpoch(p) && p.LeaderEpoch > v.Epoch
	gated := len(img.Sync[id.Topic].Gates) > 0 && gatesEndPostponement
	return stopping && sameTerm && v.Leader == p.Leader && !p.Yield && !gated && isIdle(v, p) && !awaitsFollower(img, p)
}

// FollowerMayPostpone reports whether a follower may stay in the epoch of v until its leader calls it. Without a leader
// nobody would, and the election needs the follower's log end in the new epoch.
func FollowerMayPostpone(self core.ReplicaID, p image.Partition, v *partition.View) bool {
	return InTakeoverEpoch(p) && p.Leader != core.NoReplica && v.Leader == p.Leader && slices.Contains(p.ISR, self)
}

// InTakeoverEpoch reports whether p has had no election since its mirroring last stopped.
func InTakeoverEpoch(p image.Partition) bool {
	return p.TakeoverEpoch > 0 && p.LeaderEpoch == p.TakeoverEpoch
}

func isIdle(v *partition.View, p image.Partition) bool {
	committed := v.HW >= v.LEO || !postponeOnlyCommitted
	noTransaction := len(v.Txns.Open) == 0 || !postponeNoTransaction
	// A log that has lost records lowers the offsets of its groups when it becomes writable (R12).
	whole := !partition.MayLackRecords(partition.NewestEpoch(v.Epochs), p.LastUnclean, v.Recopying) || !postponeOnlyWholeLogs
	return v.IsLeader && v.Role == partition.Mirroring && v.Mirroring && v.Text == "" && committed && noTransaction && whole
}

// awaitsFollower reports whether a live replica is outside the ISR. Only a running leader can admit it.
func awaitsFollower(img *image.Image, p image.Partition) bool {
	return len(p.ISR) < len(p.Replicas) &&
		slices.ContainsFunc(p.Replicas, func(id core.ReplicaID) bool { return img.Brokers[id].Live && !slices.Contains(p.ISR, id) })
}

// PostponedView is what an idle leader with the view v would publish under lead.
func PostponedView(v partition.View, lead partition.Lead) partition.View {
	v.Epoch, v.Role, v.Fence, v.Mirroring = lead.Epoch, lead.Role, lead.Fence.Number, lead.Role == partition.Mirroring
	return v
}

// Ungated reports whether a topic is writable and waits for no mirror.
func Ungated(img *image.Image, topic core.TopicID) bool {
	return Role(img, topic) == partition.Writable && len(img.Sync[topic].Gates) == 0 && len(img.Awaited(topic)) == 0
}
