package admin

import (
	"testing"

	"lockstep/protocol/messages"
)

func TestDeletionIsUndoneIfAnotherCopyIsRegistered(t *testing.T) { // C17
	id, deleted := [16]byte{1}, [16]byte{7}
	west := &siteState{cluster: "west", DescribeClusterMirrorsResponse: &messages.DescribeClusterMirrorsResponse{Mirrors: []describedMirror{{
		MirrorName: "dr", OwnDeletions: []messages.DescribeClusterMirrorsResponseOwnDeletion{{TopicId: id, Generation: 3, DataIncarnation: deleted}},
	}}}}
	for name, c := range map[string]struct {
		generation  int64
		incarnation [16]byte
		undone      bool
	}{
		"the deleted copy":            {1, deleted, false},
		"an older release":            {1, [16]byte{}, false},
		"a later command":             {4, deleted, true},
		"a new copy with low numbers": {1, [16]byte{8}, true},
	} {
		east := &siteState{DescribeClusterMirrorsResponse: &messages.DescribeClusterMirrorsResponse{Sources: []messages.DescribeClusterMirrorsResponseSourceTopic{{
			TopicId: id, Registrations: []sourceRegistration{{ClusterId: "west", MirrorName: "dr", Registered: true, Generation: c.generation, DataIncarnation: c.incarnation}},
		}}}}
		if left := west.withoutUndone([][16]byte{id}, east); (len(left) == 0) != c.undone {
			t.Errorf("%s is registered, and the confirmed deletions are %v", name, left)
		}
	}
}
