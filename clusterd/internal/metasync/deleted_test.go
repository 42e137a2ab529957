package metasync

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/testkit/testenv"
)

// A source that no longer has an offset removes its copy, but not an offset that has become this cluster's own.
func TestOffsetsOfADeletedTopicAreNoLongerHeldByTheMirror(t *testing.T) {
	f := newFeedSource(t)
	offer := func(offsets ...group.SourceOffset) {
		f.tellGroup("billing", func(ref core.RequestID) group.Command {
			return group.MirrorOffsets{Ref: ref, Topics: map[string]bool{"job": true, "live": true}, Groups: []group.SourceGroup{{Group: "billing", Offsets: offsets}}}
		})
	}
	offer(group.SourceOffset{Topic: "job", Offset: 1}, group.SourceOffset{Topic: "live", Offset: 1})
	r := &runner{Service: f.Service}
	deleted := mirror.Description{Deleted: []mirror.DeletedCopy{{Topic: core.TopicID{1}, SourceName: "job"}, {Topic: core.TopicID{2}, SourceName: "live"}}}
	testenv.Must(t, r.releaseOffsets(t.Context(), deleted, map[string]*mirroredTopic{"live": {}}))
	offer()
	groups, err := f.exportGroups(t.Context(), []string{"billing"})
	if err != nil || len(groups) != 1 || len(groups[0].Offsets) != 1 || groups[0].Offsets[0].Topic != "job" {
		t.Fatalf("%+v, %v", groups, err)
	}
}
