package front

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DeleteRecords v0–2. v2 is flexible. The leader gives up what lies below an offset, -1 for HW; the answer leaves when every
// live replica has, with the lowest log start among them, or with REQUEST_TIMED_OUT. Mirrors follow with their next fetch, and
// the answer waits for one that may fail over automatically (V40).

func (f *Front) deleteRecords(r *kmsg.DeleteRecordsRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*kmsg.DeleteRecordsResponse)
	img := f.broker.Image()
	until := f.env.Now().Add(patience(r.TimeoutMillis))
	named := map[handler.NamedPartition]int{}
	for _, rt := range r.Topics {
		for _, rp := range rt.Partitions {
			named[handler.NamedPartition{Topic: rt.Topic, Index: rp.Partition}]++
		}
	}
	var asks []func(done func())
	var mirrored []*kmsg.DeleteRecordsResponseTopicPartition // those with a standby
	for _, rt := range r.Topics {
		topic, unknown := f.topicFor(from, access.Delete, img, rt.Topic, core.TopicID{}, false)
		out := kmsg.DeleteRecordsResponseTopic{Topic: rt.Topic, Partitions: make([]kmsg.DeleteRecordsResponseTopicPartition, len(rt.Partitions))}
		resp.Topics = append(resp.Topics, out)
		for i, rp := range rt.Partitions {
			at := &out.Partitions[i]
			at.Partition, at.LowWatermark = rp.Partition, -1
			code := unknown
			var replica *broker.Replica
			switch {
			case code == perr.TopicAuthorizationFailed:
			case named[handler.NamedPartition{Topic: rt.Topic, Index: rp.Partition}] > 1:
				code = perr.InvalidRequest
			case code == perr.None:
				replica, code = f.deletesHere(topic, rp.Partition)
			}
			if code != perr.None {
				at.ErrorCode = int16(code)
				continue
			}
			standby := f.standbyOf(img, topic.ID)
			if standby != (core.MirrorKey{}) {
				mirrored = append(mirrored, at)
			}
			asks = append(asks, func(done func()) {
				shell.Ask(replica, partition.DeleteRecords{Before: core.Offset(rp.Offset)}, func(reply partition.RecordsDeleted, failed *shell.Failed) {
					f.deletedRecords(at, r.Version, purge{replica, standby, until}, reply, failed, done)
				})
			})
		}
	}
	done := handler.Countdown(len(asks), func() { f.awaitPurge(mirrored, until, func() { slot.Reply(resp) }) })
	for _, ask := range asks {
		ask(done)
	}
}

// awaitPurge holds the deletions that have succeeded until a restore of this site could not undo them unnoticed.
func (f *Front) awaitPurge(results []*kmsg.DeleteRecordsResponseTopicPartition, until time.Time, done func()) {
	results = slices.DeleteFunc(results, func(at *kmsg.DeleteRecordsResponseTopicPartition) bool { return at.ErrorCode != 0 })
	if len(results) == 0 {
		done()
		return
	}
	metasync.AwaitPurge(f.cluster, max(f.env.Until(until), time.Millisecond), func(err error) {
		if err != nil {
			for _, at := range results {
				at.ErrorCode = int16(perr.RequestTimedOut)
			}
		}
		done()
	})
}

// purge is the deletion in one partition.
type purge struct {
	leader  *broker.Replica
	standby core.MirrorKey // zero if no mirror may take the topic over automatically
	until   time.Time
}

func (f *Front) standbyOf(img *image.Image, topic core.TopicID) core.MirrorKey {
	for _, g := range img.Sync[topic].Gates {
		if f.control.IsPairMirror(img, g.Key) {
			return g.Key
		}
	}
	return core.MirrorKey{}
}

// standbyLacks reports whether a failover could bring back records below start, and whether the standby has taken the
// topic over without confirming their deletion. A standby of release 0.3 states no log start, and is not waited for.
func (p purge) standbyLacks(img *image.Image, start core.Offset) (lacks, moved bool) {
	if theirs := p.leader.MirrorStart(p.standby); p.standby == (core.MirrorKey{}) || theirs == core.Unknown || theirs >= start {
		return false, false
	}
	sync := img.Sync[p.leader.ID().Topic]
	moved = sync.Fence.Moved || p.leader.View().Role == partition.Mirroring
	return moved || slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return g.Key == p.standby }), moved
}

// deletesHere is the leader of a partition here, if its topic gives records up at all.
func (f *Front) deletesHere(t *image.Topic, index int32) (*broker.Replica, perr.Code) {
	replica, _, code := f.leaderHere(t, index)
	if code == perr.None && !f.rulesOf(t).deletes {
		code = perr.PolicyViolation
	}
	return replica, code
}

// deletedRecords runs on the partition actor's goroutine.
func (f *Front) deletedRecords(at *kmsg.DeleteRecordsResponseTopicPartition, version int16, p purge, e partition.RecordsDeleted, failed *shell.Failed, done func()) {
	switch {
	case failed != nil:
		at.ErrorCode = int16(failed.Code)
	case e.Code == perr.None:
		f.whenDeleted(at, p, e.LogStart, done)
		return
	default:
		f.log.Info("DeleteRecords rejected", "partition", p.leader.ID().String(), "code", e.Code.String(), "reason", e.Text)
		at.ErrorCode = int16(perr.ForVersion(messages.KeyDeleteRecords, version, e.Code))
	}
	done()
}

// whenDeleted calls done when the log of every live replica and the standby begins at start or above, or when the client's time is over.
func (f *Front) whenDeleted(at *kmsg.DeleteRecordsResponseTopicPartition, p purge, start core.Offset, done func()) {
	const step = 5 * time.Millisecond
	low := f.cluster.LowWatermark(p.leader.ID())
	lacks, moved := p.standbyLacks(f.broker.Image(), start)
	at.LowWatermark = int64(low)
	switch {
	case low >= start && !lacks:
	case low == core.Unknown || moved: // the topic is gone, or its leader is
		at.ErrorCode = int16(perr.NotLeaderOrFollower)
	case !f.env.Now().Before(p.until):
		at.ErrorCode = int16(perr.RequestTimedOut)
	default:
		f.env.AfterFunc(step, func() { f.whenDeleted(at, p, start, done) })
		return
	}
	done()
}
