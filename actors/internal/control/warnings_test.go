package control

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

func TestMirrorWarningsNameCauseAndRemedy(t *testing.T) {
	var log strings.Builder
	var id core.PartitionID
	r := New(&shell.System{Logger: slog.New(slog.NewTextHandler(&log, nil))}, &seam.Local{}, Config{})
	r.Publish([]image.Fact{image.TopicChanged{Topic: image.Topic{ID: id.Topic, Name: "orders"}}})
	for _, c := range []struct {
		ev    mirror.Event
		words []string
	}{
		{mirror.TopicUnclaimed{Topic: id.Topic, Reason: 1}, []string{"no longer SYNC", "an operator of this cluster"}},
		{mirror.TopicUnclaimed{Topic: id.Topic, Reason: 2, Release: 7, Text: "released by the source, recovering"}, []string{"released by its source", "release=7", "automatically"}},
		{mirror.TopicUnclaimed{Topic: id.Topic, Reason: 3, Text: "the source refused sync fetches"}, []string{"no longer SYNC", "the source refused sync fetches", "is retried"}},
		{mirror.TopicUnclaimed{Topic: id.Topic, Reason: 4, Text: "records 3 to 9 were deleted"}, []string{"data was reset", "records 3 to 9", "journal quarantine"}},
		{mirror.PartitionBroken{Topic: id.Topic, Partition: 5, Diverged: true, Text: "it lost data"}, []string{"DIVERGED", "partition=5", "it lost data", "--stop"}},
		{mirror.PartitionBroken{Topic: id.Topic, Partition: 6, Text: "bad batch"}, []string{"FAILED", "partition=6", "bad batch", "--stop"}},
		{mirror.TopicOrphaned{Topic: id.Topic, Text: "no topic with that id"}, []string{"ORPHANED", "no topic with that id", "--stop", "--recover"}},
		{mirror.TopicFailed{Topic: id.Topic, Text: "no topic with that id"}, []string{"FAILED", "no topic with that id", "--stop"}},
	} {
		log.Reset()
		r.warnOfMirror("dr", c.ev)
		if slices.ContainsFunc(append(c.words, "level=WARN", "mirror=dr", "topic=orders", "why=", "next="), func(word string) bool { return !strings.Contains(log.String(), word) }) {
			t.Errorf("%T: %s", c.ev, log.String())
		}
	}
}
