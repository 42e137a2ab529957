package front

import (
	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// leaderHere is this broker's replica of a partition if it leads it, with the view that says so.
func (f *Front) leaderHere(t *image.Topic, index int32) (*broker.Replica, partition.View, perr.Code) {
	if index < 0 || int(index) >= len(t.Partitions) {
		return nil, partition.View{}, perr.UnknownTopicOrPartition
	}
	r, ok := f.broker.Replica(core.PartitionID{Topic: t.ID, Index: index})
	if !ok {
		return nil, partition.View{}, perr.NotLeaderOrFollower
	}
	v := r.View()
	if !v.IsLeader || f.deposed(r.ID()) {
		return nil, v, perr.NotLeaderOrFollower
	}
	return r, v, perr.None
}

// leaderHint is where this broker's image has the leader of a partition, for an asker who is wrong here
// (KIP-951). ok is false when the image is older than what the replica itself knows, or knows nobody.
func leaderHint(img *image.Image, t *image.Topic, index int32, v partition.View) (b image.Broker, epoch core.LeaderEpoch, ok bool) {
	if index < 0 || int(index) >= len(t.Partitions) {
		return b, 0, false
	}
	p := t.Partitions[index]
	b, ok = img.Brokers[p.Leader]
	return b, p.LeaderEpoch, ok && b.Live && p.LeaderEpoch >= v.Epoch
}

// fenceEpoch compares the leader epoch a client believes in with ours; -1 skips (compat-E02).
func fenceEpoch(v partition.View, current int32) perr.Code {
	switch {
	case current < 0 || core.LeaderEpoch(current) == v.Epoch:
		return perr.None
	case core.LeaderEpoch(current) < v.Epoch:
		return perr.FencedLeaderEpoch
	default:
		return perr.UnknownLeaderEpoch
	}
}

func text(s string) *string { return handler.Text(s) }

// partitionCode returns the error for one partition of a request. code is the error of its topic, and comes first.
func partitionCode(t *image.Topic, code perr.Code, index int32) perr.Code {
	if code == perr.None && !hasPartition(t, index) {
		return perr.UnknownTopicOrPartition
	}
	return code
}
