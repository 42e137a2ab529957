package metasync

import (
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/testkit/testenv"
)

func TestRunnerIsQuietOnlyWhileNoTopicChangesOrWaits(t *testing.T) {
	f := newFeedSource(t)
	reads := func(u update) func(*runner) {
		return func(r *runner) {
			r.inFlight = &read{started: time.Now()}
			u.feed = true
			r.receive(&u)
		}
	}
	for name, c := range map[string]struct {
		change func(*runner)
		want   bool
	}{
		"a group commits":      {reads(update{groups: map[string]sourceGroup{"billing": {}}}), true},
		"a setting changes":    {reads(update{topics: map[string]sourceTopic{"orders": {}}}), false},
		"a topic is deleted":   {reads(update{deletedTopics: []string{"orders"}}), false},
		"the feed starts over": {reads(update{complete: true}), false},
		"the mirror is read":   {func(r *runner) { testenv.Must(t, r.followMirror(t.Context())) }, false},
		"a topic asks to open": {func(r *runner) {
			r.openings.add(core.PartitionID{}, func() {})
			testenv.Must(t, r.openTopics(t.Context()))
		}, false},
		"a topic is not read yet": {func(r *runner) { r.quiet, r.topics["orders"].since = quiet{}, time.Now().Add(time.Hour) }, false},
	} {
		r := newRunner(f.Service, "dr")
		r.topics["orders"] = &mirroredTopic{Topic: core.TopicID{1}, Name: "orders", Phase: mirror.Sync}
		r.last = &update{started: time.Now()}
		if r.settle(); !r.quiet.on || !r.active() {
			t.Fatalf("a runner with nothing to do is not quiet and active: %+v", r.quiet)
		}
		c.change(r)
		if r.settle(); r.quiet.on != c.want {
			t.Errorf("%s: quiet is %t, want %t", name, r.quiet.on, c.want)
		}
	}
}
