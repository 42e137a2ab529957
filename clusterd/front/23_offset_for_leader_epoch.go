package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/partition"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// OffsetForLeaderEpoch v2–4: librdkafka sends exactly v2 (compat-K5), v4 is flexible.

func (f *Front) offsetForLeaderEpoch(r *kmsg.OffsetForLeaderEpochRequest, from Client, slot *Slot) {
	img := f.broker.Image()
	resp := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	all := f.caller(from).SeesCluster(access.ClusterAction)
	for _, rt := range r.Topics {
		topic, unknown := handler.FindTopic(img, rt.Topic, core.TopicID{}, false)
		if !all && !f.may(from, access.Describe, access.Topic, rt.Topic) {
			unknown = perr.TopicAuthorizationFailed
		}
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			at := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			at.Partition, at.LeaderEpoch, at.EndOffset = rp.Partition, -1, -1
			code := unknown
			if code == perr.None {
				replica, view, notHere := f.leaderHere(topic, rp.Partition)
				if code = notHere; code == perr.None {
					code = fenceEpoch(view, rp.CurrentLeaderEpoch)
				}
				// The copy of a deleted topic fetches nothing more, so its end is final.
				if code == perr.None && successorMayExtend(view, core.LeaderEpoch(rp.LeaderEpoch)) &&
					(replica.MayBeDeposed() && deposedLeaderEndsNoEpoch || view.Refills() && !img.Mirrors[topic.ID].Deleted) {
					code = perr.NotLeaderOrFollower
				}
				if code == perr.None {
					epoch, end := partition.EndOffsetForEpoch(view, core.LeaderEpoch(rp.LeaderEpoch))
					at.LeaderEpoch, at.EndOffset = int32(epoch), int64(end)
				}
			}
			at.ErrorCode = int16(code)
			out.Partitions = append(out.Partitions, at)
		}
		resp.Topics = append(resp.Topics, out)
	}
	slot.Reply(resp)
}

// successorMayExtend reports whether a later leader or fetch could give a higher end offset for an epoch. The client would take
// the lower one for lost records. A mirror's batches have the source's epochs, so its last one is always open.
func successorMayExtend(view partition.View, epoch core.LeaderEpoch) bool {
	if view.Role == partition.Mirroring {
		return epoch >= partition.NewestEpoch(view.Epochs)
	}
	return epoch > view.Epoch
}
