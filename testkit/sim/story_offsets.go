package sim

import (
	"context"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// These groups have no members, so only the operator and offset sync change their offsets.
const (
	lastMinuteGroup = "last-minute" // commits just before a takeover
	beyondEndGroup  = "beyond-end"  // commits an offset that no copy has, like a group that is ahead of an ASYNC mirror
)

func (l *appLog) commitRequest(group string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: l.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
}

// commitAtEast commits an offset of partition 0.
func (l *appLog) commitAtEast(group string, offset int64) {
	c, request := newClient(l.host, l.east), l.commitRequest(group, offset)
	l.until("a commit of "+group, func() bool {
		coordinator, ok := c.coordinator(group, 0)
		if !ok {
			return false
		}
		got, err := request.RequestWith(context.Background(), coordinator)
		return err == nil && got.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (l *appLog) committedAt(at *site, group string) (offset int64) {
	c := newClient(l.host, at)
	l.until("the offset of "+group, func() (ok bool) {
		offset, ok = c.committedOffset(group, l.name, 0)
		return ok
	})
	return offset
}

// commitBeforeTakeover returns the check to run once west has taken over: the last commit has arrived or the operator is
// warned, and no offset would make its group skip new records.
func (s *story) commitBeforeTakeover() (check func()) {
	exact, clamped, want := s.logs[0], s.logs[len(s.logs)-1], int64(0)
	clamped.commitAtEast(beyondEndGroup, math.MaxInt32)
	for _, r := range exact.sent {
		if r.partition == 0 {
			want = max(want, r.offset+1)
		}
	}
	exact.commitAtEast(lastMinuteGroup, want)
	return func() {
		if got := exact.committedAt(s.west, lastMinuteGroup); got == want {
			s.world.cover(coverFinalOffset)
		} else if !exact.warnsOfOffsets() {
			s.world.found("I67", "west took over %s with offset %d instead of %d, and shows no warning", exact.name, got, want)
		}
		got, end := clamped.committedAt(s.west, beyondEndGroup), int64(0)
		for i := range s.west.volumes {
			end = max(end, int64(s.west.ends(core.ReplicaID(i+1), clamped.partition(0))))
		}
		if got > end {
			s.world.found("I67", "west took over %s with offset %d, beyond the end of its copy at %d", clamped.name, got, end)
		}
	}
}

func (l *appLog) warnsOfOffsets() (warned bool) {
	l.until("the state of metadata sync", func() bool {
		state, err := l.admins[1].DescribeMetadata(context.Background(), storyMirror, false)
		l.note(nil, err)
		warned = err == nil && slices.ContainsFunc(state.Warnings, func(w messages.DescribeMirrorMetadataResponseWarning) bool {
			return w.Topic == l.name && w.Offsets != ""
		})
		return err == nil
	})
	return warned
}
