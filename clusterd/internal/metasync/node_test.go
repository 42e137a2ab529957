package metasync

import (
	"context"
	"errors"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/partition"
)

func TestNodeWithALaggingImageMayNotClean(t *testing.T) {
	f := newFeedSource(t)
	before, _ := f.Cluster.Newest().TopicNamed("orders")
	request := limitRequest{ID: core.PartitionID{Topic: before.ID}, HW: 7, Overrides: before.Config}
	if got := f.limitFor(request).Limit; got != 7 {
		t.Fatalf("limit %d with the current settings", got)
	}
	apply(f, f.Cluster.AlterTopic, controller.AlterTopic{ID: before.ID, Set: map[string]string{"retention.ms": "-1"}})
	if got := f.limitFor(request).Limit; got != core.Unknown {
		t.Errorf("limit %d with the previous settings", got)
	}
}

func TestFinalCopyWaitsForTheFollowers(t *testing.T) {
	if endIsFinal(partition.View{Role: partition.Stopping, Coming: 90, LEO: 100}) {
		t.Error("an end that only the leader has counts as final")
	}
	if !endIsFinal(partition.View{Role: partition.Stopping, Coming: 100, LEO: 100}) {
		t.Error("a committed end does not count as final")
	}
}

func TestServiceOfAnEndedTermNeitherServesNorWrites(t *testing.T) {
	f := newFeedSource(t)
	f.Close()
	if err := f.ServeFeed(t.Context(), &f.request, f.asker, &feedResponse{}); !errors.Is(err, errNotRunning) {
		t.Errorf("feed: %v", err)
	}
	if err := f.store.update(f.ctx, edits{"late": func(c *checkpoint) { c.Opened = true }}); !errors.Is(err, context.Canceled) {
		t.Errorf("update: %v", err)
	}
	if err := f.store.load(t.Context(), f.Cluster); err != nil || f.store.get("late").Opened {
		t.Errorf("the late checkpoint was stored (%v)", err)
	}
}
