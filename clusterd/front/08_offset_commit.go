package front

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/perr"
)

// OffsetCommit v2–10. up to v4 a client may say how long offsets are kept, v6 brings leader epochs, v7 static members, v8 is
// flexible, v9 GROUP_ID_NOT_FOUND for a group never seen, v10 topic ids. An answer means that the
// offsets are on a majority of the control volumes.

func (f *Front) offsetCommit(r *kmsg.OffsetCommitRequest, from Client, slot *Slot) {
	img := f.broker.Image()
	resp := r.ResponseKind().(*kmsg.OffsetCommitResponse)
	cmd := group.OffsetCommit{Group: r.Group, Generation: r.Generation, MemberID: r.MemberID, InstanceID: r.InstanceID,
		KnowsGroupNotFound: r.Version >= 9}
	if r.Version <= 4 {
		cmd.RetainMs = r.RetentionTimeMillis
	}
	var places []*kmsg.OffsetCommitResponseTopicPartition // of cmd.Offsets
	denied := perr.None
	if !f.may(from, access.Read, access.Group, r.Group) {
		denied = perr.GroupAuthorizationFailed
	}
	for _, rt := range r.Topics {
		topic, unknown := f.topicFor(from, access.Read, img, rt.Topic, rt.TopicID, r.Version >= 10)
		out := kmsg.OffsetCommitResponseTopic{Topic: rt.Topic, TopicID: rt.TopicID,
			Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, len(rt.Partitions))}
		for i, rp := range rt.Partitions {
			at := &out.Partitions[i]
			at.Partition = rp.Partition
			// What is unknown fails alone, the others are stored (compat-G16).
			if code := partitionCode(topic, cmp.Or(denied, unknown), rp.Partition); code != perr.None {
				at.ErrorCode = int16(code)
				continue
			}
			if f.control.Witness.RefusesCommit(img, topic.ID) {
				at.ErrorCode = int16(perr.CoordinatorLoadInProgress)
				continue
			}
			o := group.OffsetToCommit{Topic: topic.Name, TopicID: topic.ID, Partition: rp.Partition,
				Offset: core.Offset(rp.Offset), LeaderEpoch: core.NoEpoch, Metadata: handler.Value(rp.Metadata)}
			if r.Version >= 6 {
				o.LeaderEpoch = core.LeaderEpoch(rp.LeaderEpoch)
			}
			cmd.Offsets = append(cmd.Offsets, o)
			places = append(places, at)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if denied != perr.None {
		slot.Reply(resp)
		return
	}
	reset := from.firstCommit() && r.Generation < 0
	askGroup(f, r.Group, cmd, func(reply group.OffsetsCommitted, code perr.Code) {
		if reply.Text != "" {
			f.control.OverLimit.Warn("offset commit rejected", "group", r.Group, "reason", reply.Text)
		}
		now := f.cluster.Newest()
		var gated []*kmsg.OffsetCommitResponseTopicPartition
		restarts := reset || reply.Reset
		for i, at := range places {
			switch {
			case code != perr.None:
				at.ErrorCode = int16(code)
			case reply.Codes[i] == perr.None && metasync.HandsOver(f.cluster, now, cmd.Offsets[i].TopicID):
				at.ErrorCode = int16(perr.NotCoordinator)
			case reply.Codes[i] == perr.None && len(now.Sync[cmd.Offsets[i].TopicID].Gates) > 0:
				gated, restarts = append(gated, at), restarts || f.restartsGroup(cmd.Offsets[i], reply.Replaced[i])
			default:
				at.ErrorCode = int16(f.forMovedMember(reply.Codes[i]))
			}
		}
		var wait func(context.Context) error
		if len(gated) > 0 {
			wait = metasync.HoldCommit(f.cluster, r.Group, restarts || f.control.Witness.MayBeReplaced())
		}
		if wait == nil {
			slot.Reply(resp)
			return
		}
		f.replyAfter(slot, resp, func(ctx context.Context) {
			if wait(ctx) != nil {
				// Kafka gives this code too for a commit that is not replicated in time.
				for _, at := range gated {
					at.ErrorCode = int16(perr.CoordinatorNotAvailable)
				}
			}
		})
	})
}

// restartsGroup reports whether a group could skip records if it had the replaced offset again: that is higher, or leaves
// the start to auto.offset.reset.
func (f *Front) restartsGroup(o group.OffsetToCommit, replaced core.Offset) bool {
	if o.Offset == replaced {
		return false
	}
	view, _ := f.cluster.LeaderView(core.PartitionID{Topic: o.TopicID, Index: o.Partition})
	return o.Offset < replaced || replaced < view.LogStart
}

// firstCommit reports whether the connection has not committed offsets before. A tool that resets offsets sends the same
// request as a consumer that assigns its partitions itself, but only the consumer goes on using its connection.
func (c Client) firstCommit() bool { return c.conn != nil && !c.conn.hasCommitted.Swap(true) }
