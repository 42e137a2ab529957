package controlapi

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
)

func TestClosedTopicHasAcknowledgedNothingAlone(t *testing.T) { // V43
	id, west := core.TopicID{1}, core.MirrorKey{Cluster: "west", Mirror: "dr"}
	for _, closed := range []bool{true, false} {
		img := image.Empty()
		img.Topics[id] = &image.Topic{ID: id, Name: "orders"}
		sync := img.Sync[id]
		sync.Released = []core.MirrorKey{west}
		img.Sync[id] = sync
		img.Patterns = []image.MirrorPatterns{{Key: west, Stranded: map[core.TopicID]bool{id: true}, Released: !closed}}
		if gated, released := waitsFor(img, id, west.Cluster); gated != closed || released == closed {
			t.Errorf("closed: %t; got gated %t, released %t", closed, gated, released)
		}
	}
}

func TestReleaseOfAnEarlierMirrorDoesNotCountBehindAnotherGate(t *testing.T) {
	id, current := core.TopicID{1}, core.MirrorKey{Cluster: "west", Mirror: "dr"}
	for name, want := range map[core.MirrorName]bool{"dr": true, "dr-failback": false} {
		img := image.Empty()
		img.Sync[id] = image.Registrations{Gates: []image.Gate{{Key: current}}, Released: []core.MirrorKey{{Cluster: "west", Mirror: name}}}
		if gated, released := waitsFor(img, id, "west"); !gated || released != want {
			t.Errorf("after a release of %s: gated %t, released %t", name, gated, released)
		}
	}
}

func TestStandbyWithAWitnessCountsAsAnotherSuccessor(t *testing.T) { // C14
	id, standby := core.TopicID{1}, core.MirrorKey{Cluster: "west", Mirror: "dr"}
	for _, c := range []struct {
		source          core.ClusterID
		witnessed, want bool
	}{{"north", true, true}, {"north", false, false}, {"west", true, false}} {
		for _, sync := range []image.Registrations{{Gates: []image.Gate{{Key: standby}}}, {Settled: []core.MirrorKey{standby}}} {
			img := image.Empty()
			img.Sync[id], img.Patterns = sync, []image.MirrorPatterns{{Key: standby, Witnessed: c.witnessed}}
			if got := mayHaveOtherSuccessor(img, id, c.source); got != c.want {
				t.Errorf("%+v with %+v: got %t", c, sync, got)
			}
		}
	}
}

func TestAcceptanceListsWhatMovedBeforeAGap(t *testing.T) { // I71
	view := &partition.View{BeforeGap: partition.Alignment{Session: 4, TailFrom: 3, TailTo: 5}}
	for _, c := range []struct {
		session  core.MirrorSession
		accepted bool
		want     core.Offset
	}{{5, true, 5}, {5, false, 0}, {6, true, 0}} {
		if got := givenUp(view, &mirror.TopicDescription{Session: c.session, SourceAccepted: c.accepted}); got.TailTo != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
