package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/protocol/perr"
)

// OffsetDelete v0: forgets single positions of a group, except of topics that a member subscribes to.
func (f *Front) offsetDelete(r *kmsg.OffsetDeleteRequest, from Client, slot *Slot) {
	img := f.broker.Image()
	resp := r.ResponseKind().(*kmsg.OffsetDeleteResponse)
	if !f.may(from, access.Delete, access.Group, r.Group) {
		slot.fail(r, perr.GroupAuthorizationFailed, "")
		return
	}
	cmd := group.DeleteOffsets{Group: r.Group}
	var places []*kmsg.OffsetDeleteResponseTopicPartition // of cmd.Positions
	for _, rt := range r.Topics {
		topic, unknown := f.topicFor(from, access.Read, img, rt.Topic, core.TopicID{}, false)
		out := kmsg.OffsetDeleteResponseTopic{Topic: rt.Topic, Partitions: make([]kmsg.OffsetDeleteResponseTopicPartition, len(rt.Partitions))}
		for i, rp := range rt.Partitions {
			at := &out.Partitions[i]
			at.Partition = rp.Partition
			if code := partitionCode(topic, unknown, rp.Partition); code != perr.None {
				at.ErrorCode = int16(code)
				continue
			}
			cmd.Positions = append(cmd.Positions, group.PositionRecord{Topic: rt.Topic, Partition: rp.Partition})
			places = append(places, at)
		}
		resp.Topics = append(resp.Topics, out)
	}
	askGroup(f, r.Group, cmd, func(deleted group.OffsetsDeleted, code perr.Code) {
		if code == perr.None {
			code = deleted.Code
			for i, at := range places {
				at.ErrorCode = int16(deleted.Codes[i])
			}
		}
		if resp.ErrorCode = int16(code); code != perr.None {
			resp.Topics = nil // as Kafka: an error of the group speaks for all of it
		}
		f.replyAfterStandby(r, resp, slot)
	})
}
