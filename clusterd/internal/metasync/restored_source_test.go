package metasync

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/testkit/testenv"
)

func TestRestartedSourceIsTrustedOnlyAfterItsLogsAre(t *testing.T) {
	seenAt := time.UnixMilli(1_000_000)
	confirmed := mirror.TopicDescription{Phase: mirror.Sync, ContactWall: seenAt.UnixMilli()}
	unconfirmed := mirror.TopicDescription{Phase: mirror.Sync, ContactWall: seenAt.UnixMilli() - 1}
	for name, row := range map[string]struct {
		topic   mirror.TopicDescription
		waited  time.Duration
		trusted bool
	}{
		"confirmed since":         {confirmed, 0, true},
		"confirmed before":        {unconfirmed, 0, false},
		"unavailable":             {unconfirmed, orders.ComparePatience, true},
		"with a lower epoch":      {mirror.TopicDescription{Phase: mirror.Sync, EpochDisputed: true}, 40 * time.Second, false},
		"released":                {mirror.TopicDescription{Phase: mirror.CatchingUp}, 0, true},
		"diverged":                {mirror.TopicDescription{Phase: mirror.Diverged}, time.Hour, false},
		"orphaned":                {mirror.TopicDescription{Phase: mirror.Orphaned}, time.Hour, false},
		"failing over":            {mirror.TopicDescription{Phase: mirror.Stopping, Verb: mirror.VerbFailover}, time.Hour, false},
		"handed over by a source": {mirror.TopicDescription{Phase: mirror.Stopping, Verb: mirror.VerbSwitchover}, 0, true},
	} {
		if err := orders.DoubtAboutSource([]mirror.TopicDescription{confirmed, row.topic}, seenAt, seenAt.Add(row.waited)); (err == nil) != row.trusted {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSourceWithoutAnyMirroredTopicIsNotTrusted(t *testing.T) {
	orders := mirror.TopicDescription{Name: "orders", Topic: core.TopicID{1}, Phase: mirror.Sync}
	logs := mirror.TopicDescription{Name: "logs", Topic: core.TopicID{2}, Phase: mirror.Orphaned}
	stopped := mirror.TopicDescription{Name: "old", Topic: core.TopicID{3}, Phase: mirror.Stopped}
	for name, row := range map[string]struct {
		copies  []mirror.TopicDescription
		source  map[string]sourceTopic
		trusted bool
	}{
		"empty":                  {[]mirror.TopicDescription{orders}, nil, false},
		"created again":          {[]mirror.TopicDescription{orders}, map[string]sourceTopic{"orders": {id: core.TopicID{9}}}, false},
		"one of two is left":     {[]mirror.TopicDescription{logs, orders}, map[string]sourceTopic{"orders": {id: orders.Topic}}, true},
		"nothing follows it now": {[]mirror.TopicDescription{stopped}, nil, true},
	} {
		if err := emptied(row.copies, row.source); (err == nil) != row.trusted {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestRestartOfTheStandbyRaisesNoDoubtAboutItsSource(t *testing.T) { // V45
	f := newWitnessedSource(t)
	feed := uuid.New()
	trusts := func(ctx context.Context) bool {
		r, u := newRunner(f.Service, west.Mirror), &update{feed: true, cursor: cursor{feed: feed}}
		r.reader, r.inFlight = &reader{}, &read{}
		r.rejectIfRestored(ctx, u)
		return u.err == nil
	}
	// A cancelled context leaves a runner only what its predecessor has stored.
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if first, restarted := trusts(t.Context()), trusts(cancelled); !first || !restarted || f.store.get(successKey(west.Mirror)).TrustedFeed != feed {
		t.Errorf("trusted at first: %v, and after a restart: %v", first, restarted)
	}
}

func TestReleasedTopicOfAWitnessedMirrorAwaitsTheComparison(t *testing.T) { // V45
	r, released, protected := newRunner(newWitnessedSource(t).Service, west.Mirror), &mirroredTopic{}, &mirroredTopic{}
	released.Phase, protected.Phase = mirror.CatchingUp, mirror.Sync
	r.reader, r.inFlight, r.topics = &reader{}, &read{}, map[string]*mirroredTopic{"orders": released, "payroll": protected}
	if r.rejectIfRestored(t.Context(), &update{feed: true, cursor: cursor{feed: uuid.New()}}); !released.uncompared || protected.uncompared {
		t.Errorf("the released topic waits: %v; the SYNC one: %v", released.uncompared, protected.uncompared)
	}
}

func TestFirstReadAfterARestartAwaitsTheComparison(t *testing.T) { // V45
	r, orders := newRunner(newFeedSource(t).Service, west.Mirror), &mirroredTopic{}
	r.reader, r.inFlight, r.topics = &reader{}, &read{}, map[string]*mirroredTopic{"orders": orders}
	if r.rejectIfRestored(t.Context(), &update{feed: true, cursor: cursor{feed: uuid.New()}}); !orders.uncompared {
		t.Error("the source is trusted, although it may have been restored while this site was down")
	}
}

func TestDeletedCopyThatResumesAwaitsTheComparison(t *testing.T) { // V45
	r := newRunner(newFeedSource(t).Service, west.Mirror)
	r.mirror.Deleted = []mirror.DeletedCopy{{Topic: core.TopicID{1}}}
	for id, want := range map[core.TopicID]bool{{1}: true, {2}: false} {
		if got := r.followTopic(mirror.TopicDescription{Topic: id, Name: "orders", Phase: mirror.Async}).uncompared; got != want {
			t.Errorf("topic %s awaits the comparison: %t", id, got)
		}
	}
}

func TestCopyPassesOnItsDoubtAboutTheSettings(t *testing.T) { // V45
	f, id := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(id)
	r := newRunner(f.Service, "dr")
	r.last, r.sourceRun.seenAt = newUpdate(time.Now()), time.Now()
	copied := &mirroredTopic{Topic: id, Name: "copy", Phase: mirror.Async}
	for _, step := range []struct {
		policy     string
		uncompared bool
	}{{"delete", false}, {"compact", true}, {"compact", false}} {
		r.source.topics["copy"] = sourceTopic{id: id, settings: topicSettings{"cleanup.policy": {Value: step.policy, Override: true}}}
		copied.uncompared = step.uncompared
		testenv.Must(t, r.storeSettings(t.Context(), []*mirroredTopic{copied}))
		if got := f.store.get(topicKey(id)).SourceSuspended; got != step.uncompared {
			t.Errorf("%+v: the copies of this copy suspend their cleanup: %t", step, got)
		}
	}
}

func TestOtherCleanupSettingsOfARestartedSourceWaitForTheComparison(t *testing.T) { // V45
	r := newRunner(newWitnessedSource(t).Service, west.Mirror)
	before := topicSettings{"cleanup.policy": {Value: "delete"}}
	for name, row := range map[string]struct {
		setting    string
		uncompared bool
		waited     time.Duration
		doubted    bool
	}{
		"not compared":     {"retention.ms", true, time.Minute, true},
		"compared":         {"retention.ms", false, 0, false},
		"failing for long": {"retention.ms", true, comparisonTime, false},
		"another setting":  {"max.message.bytes", true, 0, false},
	} {
		r.sourceRun.seenAt = r.env.Now().Add(-row.waited)
		now := topicSettings{"cleanup.policy": before["cleanup.policy"], row.setting: {Value: "1000", Override: true}}
		if got := r.doubtsCleanup(&mirroredTopic{uncompared: row.uncompared}, before, now); got != row.doubted {
			t.Errorf("%s: doubted: %t", name, got)
		}
	}
}

func TestOnlyAnAnswerFromAfterTheRestartIsAComparison(t *testing.T) { // V45
	r := newRunner(newFeedSource(t).Service, west.Mirror)
	r.sourceRun.seenAt = r.env.Now().Add(-time.Second)
	for age, uncompared := range map[time.Duration]bool{time.Hour: true, 0: false} {
		answered := mirror.TopicDescription{Phase: mirror.Async, AnsweredAt: r.Cluster.Now().Mono - int64(age)}
		orders := &mirroredTopic{TopicDescription: answered, uncompared: true}
		if r.noteComparison(orders); orders.uncompared != uncompared {
			t.Errorf("with an answer of %s ago, the topic is uncompared: %t", age, orders.uncompared)
		}
	}
}

func TestPartitionThatTheSourceLacksNeedsNoComparison(t *testing.T) {
	f := newFeedSource(t)
	r, img := newRunner(f.Service, west.Mirror), f.Cluster.Newest()
	id := img.Names["orders"]
	count := int32(len(img.Topics[id].Partitions))
	for deadline, poll := time.Now().Add(time.Minute), time.Tick(time.Millisecond); ; <-poll {
		if _, led := r.leaderView(core.PartitionID{Topic: id, Index: count - 1}); led {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the topic has no leader")
		}
	}
	for mirrored, want := range map[int32]bool{count: true, count + 1: false} {
		described := mirror.TopicDescription{Topic: id, Phase: mirror.Sync, Mirrored: mirrored, AnsweredAt: r.Cluster.Now().Mono}
		if got := r.isCompared(&mirroredTopic{TopicDescription: described, partitions: count + 1}); got != want {
			t.Errorf("%d partitions are mirrored and %d have a leader; compared: %t", mirrored, count, got)
		}
	}
}

func TestComparisonThatShowsOnlyAfterAStopStillCounts(t *testing.T) {
	r := newRunner(newFeedSource(t).Service, west.Mirror)
	for _, failing := range []bool{false, true} {
		orders := &mirroredTopic{Phase: mirror.Async, Failing: true}
		r.noteComparison(orders)
		orders.uncompared, orders.TopicDescription = true, mirror.TopicDescription{Phase: mirror.Stopping, Session: 1, Failing: failing}
		if r.noteComparison(orders); orders.uncompared != failing {
			t.Errorf("failing before the stop: %t; the final offsets are withheld: %t", failing, orders.uncompared)
		}
	}
}

func TestTopicThatATrustedSourceLackedIsNoSignOfARestore(t *testing.T) { // V45
	f, started := newWitnessedSource(t), time.Now()
	early := mirror.TopicDescription{Topic: core.TopicID{1}, Phase: mirror.Orphaned}
	late := mirror.TopicDescription{Topic: core.TopicID{2}, Phase: mirror.Orphaned}
	live := mirror.TopicDescription{Topic: core.TopicID{3}, Phase: mirror.Sync}
	r, feed := newRunner(f.Service, west.Mirror), uuid.New()
	r.sourceRun, r.inFlight = sourceRun{feed: feed, trusted: true}, &read{started: started}
	r.orphanedAt = map[core.TopicID]time.Time{early.Topic: started.Add(-time.Second), late.Topic: started.Add(time.Second)}
	r.rejectIfRestored(t.Context(), &update{feed: true, cursor: cursor{feed: feed}})

	restarted := newRunner(f.Service, west.Mirror)
	if got := restarted.withoutTrustedOrphans([]mirror.TopicDescription{early, late, live}); len(got) != 2 || got[0].Topic != late.Topic {
		t.Errorf("the topics that count: %+v", got)
	}
	if got := restarted.withoutTrustedOrphans([]mirror.TopicDescription{early}); len(got) != 1 {
		t.Error("the source would be trusted without any log to compare")
	}
}

func TestCopyThatHasMovedAsideIsNoSignOfARestore(t *testing.T) { // V45
	topics := []mirror.TopicDescription{{Name: core.OldCopyName("orders", core.TopicID{1}), Phase: mirror.Orphaned}, {Name: "orders", Phase: mirror.Sync}}
	if got := newRunner(newWitnessedSource(t).Service, west.Mirror).withoutTrustedOrphans(topics); len(got) != 1 || got[0].Name != "orders" {
		t.Errorf("the topics that count are %+v", got)
	}
}

func TestTopicFromTheStandbysBackupIsNoSignOfARestore(t *testing.T) { // V45
	topics := []mirror.TopicDescription{{Topic: core.TopicID{1}, Phase: mirror.Orphaned}, {Topic: core.TopicID{2}, Phase: mirror.Sync}}
	r := newRunner(newWitnessedSource(t).Service, west.Mirror)
	for _, row := range []struct {
		restored, firstRun bool
		counted            int
	}{{false, true, 2}, {true, true, 1}, {true, false, 2}} {
		r.restored.Store(row.restored)
		if r.sourceRun.first = row.firstRun; len(r.withoutTrustedOrphans(topics)) != row.counted {
			t.Errorf("%+v: the topics that count are %+v", row, r.withoutTrustedOrphans(topics))
		}
	}
}

func TestAsyncMirrorDeletesMissingGroupsOnceItsLogsAreCompared(t *testing.T) { // X20
	r := newRunner(newFeedSource(t).Service, west.Mirror)
	orders := &mirroredTopic{Phase: mirror.Async}
	r.last, r.topics["orders"], r.offsets.missing = newUpdate(time.Now()), orders, []string{"retired"}
	for _, orders.uncompared = range []bool{true, false} {
		testenv.Must(t, r.deleteMissingGroups(t.Context()))
		if deleted := r.source.groups["retired"].deleted; deleted == orders.uncompared {
			t.Errorf("the log awaits the comparison: %t; the group counts as deleted: %t", orders.uncompared, deleted)
		}
	}
}
