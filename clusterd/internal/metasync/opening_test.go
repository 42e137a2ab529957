package metasync

import (
	"context"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/admin"
	"lockstep/testkit/testenv"
)

func (f *feedSource) tellMirror(cmd mirror.Command) {
	f.Cluster.Mirror("dr", func(core.RequestID) mirror.Command { return cmd }, nil)
}

func (f *feedSource) runUntil(reached func() bool) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	for !reached() {
		testenv.Must(f.t, f.runner("dr").catchUp(ctx))
	}
}

// copyFromSilentSource starts the topic "copy" in the mirror dr.
func (f *feedSource) copyFromSilentSource(id core.TopicID) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(f.t, err)
	f.t.Cleanup(func() { _ = silent.Close() })
	f.await(func(reply func(any)) {
		f.Cluster.Mirror("dr", func(ref core.RequestID) mirror.Command {
			return mirror.CreateMirror{Ref: ref, Mirror: "dr", SourceCluster: "west", Config: map[string]string{"bootstrap.servers": silent.Addr().String()}}
		}, reply)
	})
	f.tellMirror(mirror.StartTopics{Topics: []mirror.StartTopic{{Source: mirror.SourceTopic{ID: id, Name: "copy", Partitions: 1}}}})
	f.runUntil(func() bool { _, led := f.leaderView(core.PartitionID{Topic: id}); return led })
	f.tellMirror(mirror.LocalTopicAnswered{Topic: id}) // the controller's own answer may still be on its way
}

func TestSuspendingTheFailoverKeepsTheOffsetsThatWereRead(t *testing.T) {
	f := newFeedSource(t)
	f.copyFromSilentSource(core.TopicID{7})
	r := newRunner(f.Service, "dr")
	testenv.Must(t, r.followMirror(t.Context()))
	for setting, kept := range map[string]bool{admin.SuspensionSetting: true, groupsExclude: false} {
		r.source.groups["billing"], r.describedAt = sourceGroup{}, time.Time{}
		r.mirror.Config = maps.Clone(r.mirror.Config)
		r.mirror.Config[setting] = "an earlier value"
		testenv.Must(t, r.followMirror(t.Context()))
		if _, known := r.source.groups["billing"]; known != kept {
			t.Errorf("after a change of %s, the source's groups are known: %t", setting, known)
		}
	}
}

func TestFailoverFromASilentSourceSuspendsCleanupBeforeOpening(t *testing.T) {
	f, id := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(id)
	f.next()
	f.tellMirror(mirror.StopTopics{Topics: []core.TopicID{id}, Verb: mirror.VerbFailover})
	f.runUntil(func() bool { return !f.Cluster.Newest().IsCopy(id) })
	if got := f.SuspendedTopics(); !slices.Equal(got, []string{"copy"}) {
		t.Errorf("suspended: %v", got)
	}
	if !f.ResolvedTransactions(id) {
		t.Error("the topic opened before its transactions were resolved, so the open ones abort")
	}
	if topics := f.next().Topics; len(topics) != 1 || !topics[0].CleanupSuspended {
		t.Errorf("the feed does not pass the suspension on: %+v", topics)
	}
}

func TestCleanupResumesWhenTheSourceOfAnAutomaticFailoverComesBackRestored(t *testing.T) { // V42
	f, id := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(id)
	f.WitnessedMirror = "dr"
	for name, c := range map[string]struct {
		automatic, matched bool
		restoredMs         int64
		suspended          bool
	}{
		"restored since":                   {automatic: true, matched: true, restoredMs: 101},
		"restored before":                  {automatic: true, matched: true, restoredMs: 99, suspended: true},
		"an operator failed over":          {matched: true, restoredMs: 101, suspended: true},
		"the settings were never the same": {automatic: true, restoredMs: 101, suspended: true},
	} {
		r := newRunner(f.Service, "dr")
		testenv.Must(t, r.followMirror(t.Context()))
		topic := r.topics["copy"]
		topic.suspended, topic.MovedAutomatically, topic.MovedAtMs = true, c.automatic, 100
		testenv.Must(t, f.store.update(t.Context(), edits{topicKey(id): func(saved *checkpoint) { saved.Suspended, saved.Matched = true, c.matched }}))
		f.restoredSourceMs.Store(c.restoredMs)
		testenv.Must(t, r.resumeCleanup(t.Context(), f.Cluster.Newest()))
		if got := f.store.get(topicKey(id)).Suspended; got != c.suspended {
			t.Errorf("%s: suspended is %t", name, got)
		}
	}
}

func TestFinalReadReplacesAReadThatHangs(t *testing.T) { // D22
	f := newFeedSource(t)
	f.copyFromSilentSource(core.TopicID{7})
	for name, c := range map[string]struct {
		age                      time.Duration
		opening, final, replaced bool
	}{
		"overdue":            {age: time.Minute, opening: true, replaced: true},
		"just begun":         {age: -time.Minute, opening: true},
		"itself a final one": {age: time.Minute, opening: true, final: true},
		"no topic waits":     {age: time.Minute},
	} {
		r := newRunner(f.Service, "dr")
		testenv.Must(t, r.followMirror(t.Context()))
		earlier := &read{started: time.Now().Add(-c.age), from: cursor{sequence: 9}, final: c.final}
		if r.last, r.inFlight = (&update{feed: true}), earlier; c.opening {
			r.topics["copy"].openingAt = time.Now()
		}
		ctx, cancel := context.WithCancel(t.Context())
		r.startRead(ctx)
		if replaced := r.inFlight != earlier; replaced != c.replaced || r.inFlight.from != earlier.from {
			t.Errorf("%s: replaced is %t, and the read is from %v", name, replaced, r.inFlight.from)
		}
		cancel()
		r.disconnect()
	}
}

func TestLogThatIsShorterThanAfterTheDrainDoesNotOpen(t *testing.T) { // C8
	f, id := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(id)
	for fencedAt, want := range map[core.Offset]bool{5: true, 4: false} {
		copied := &mirroredTopic{Topic: id, Verb: mirror.VerbSwitchover,
			Partitions: []mirror.PartitionDescription{{SourceEnd: 5, DestinationOffset: fencedAt}}}
		if got := newRunner(f.Service, "dr").reportShortLog(copied); got != want {
			t.Errorf("an empty log was fenced at %d of 5, and is reported: %t", fencedAt, got)
		}
	}
}

func TestTopicsWithTransactionsOpenTogether(t *testing.T) {
	f := newFeedSource(t)
	undecided := []transaction.Log{{Partition: transaction.PartitionRecord{Name: "due"}, Opening: true, Armed: true,
		Open: []partition.OpenTxn{{}}, Notes: []partition.TxnNote{{}}}}
	for name, c := range map[string]struct {
		other                   mirror.Phase
		hasNotes, forced, waits bool
		awaitsSource            bool
		waited                  time.Duration
		logs                    []transaction.Log
	}{
		"another is stopping":      {other: mirror.Stopping, hasNotes: true, waits: true},
		"no transactions":          {other: mirror.Stopping},
		"the other stays":          {other: mirror.Sync, hasNotes: true},
		"it has waited enough":     {other: mirror.Stopping, hasNotes: true, waited: leaderPatience},
		"an undecided transaction": {other: mirror.Stopping, hasNotes: true, waited: leaderPatience, logs: undecided, waits: true},
		"forced":                   {other: mirror.Stopping, hasNotes: true, waited: leaderPatience, logs: undecided, forced: true},
		"forced at once":           {other: mirror.Stopping, hasNotes: true, waited: time.Millisecond, forced: true, waits: true},
		"forced after a while":     {other: mirror.Stopping, hasNotes: true, waited: siblingPatience, forced: true},
		"forced during a read":     {other: mirror.Stopping, hasNotes: true, waited: siblingPatience, forced: true, awaitsSource: true, waits: true},
	} {
		due := &mirroredTopic{Topic: core.TopicID{1}, Name: "due", Phase: mirror.Stopping, openingAt: time.Now().Add(-c.waited)}
		other := &mirroredTopic{Topic: core.TopicID{2}, Phase: c.other}
		r := &runner{Service: f.Service, topics: map[string]*mirroredTopic{"due": due, "other": other}}
		if c.awaitsSource {
			other.Verb, other.openingAt = mirror.VerbSwitchover, time.Now()
		}
		if c.forced {
			r.openings.note(&r.openings.force, time.Now())
		}
		free, err := r.mayOpen([]*mirroredTopic{due}, func() bool { return c.hasNotes }, func() ([]transaction.Log, error) { return c.logs, nil })
		if waits := len(free) == 0; err != nil || waits != c.waits {
			t.Errorf("%s: waits is %t (%v)", name, waits, err)
		}
	}
}

func TestInterruptedSwitchoverKeepsAnOpenTransactionWhole(t *testing.T) { // X9
	f := newWitnessedSource(t)
	inOne := []transaction.Log{{Opening: true, Armed: true, HandedOver: true, Open: []partition.OpenTxn{{}}, Notes: []partition.TxnNote{{}}}}
	inBoth := append(slices.Clone(inOne), transaction.Log{Partition: transaction.PartitionRecord{Name: "app-2"}, Open: []partition.OpenTxn{{}}})
	for name, c := range map[string]struct {
		mirror  core.MirrorName
		pattern string
		logs    []transaction.Log
		waited  time.Duration
		waits   bool
	}{
		"open in both":            {west.Mirror, "app-.*", inBoth, 0, true},
		"open in one":             {west.Mirror, "app-.*", inOne, 0, false},
		"it has waited enough":    {west.Mirror, "app-.*", inBoth, leaderPatience, false},
		"only one topic is moved": {west.Mirror, "app-2", inBoth, 0, false},
		"no witness finishes it":  {"other", "app-.*", inBoth, 0, false},
	} {
		due := &mirroredTopic{Name: "app-1", Phase: mirror.Stopping, Verb: mirror.VerbSwitchover, openingAt: time.Now().Add(-c.waited)}
		released := &mirroredTopic{Topic: core.TopicID{2}, Name: "app-2", Phase: mirror.CatchingUp}
		r := &runner{Service: f.Service, name: c.mirror, topics: map[string]*mirroredTopic{"app-1": due, "app-2": released}}
		r.mirror.Patterns.Rules = []pattern.Rule{{Pattern: c.pattern, Action: pattern.Sync}}
		free, err := r.mayOpen([]*mirroredTopic{due}, func() bool { return true }, func() ([]transaction.Log, error) { return c.logs, nil })
		if waits := len(free) == 0; err != nil || waits != c.waits {
			t.Errorf("%s: waits is %t (%v)", name, waits, err)
		}
	}
}

func TestSwitchoverWaitsForAnotherMirrorThatSharesATransaction(t *testing.T) { // X9
	f := newFeedSource(t)
	split := []transaction.Log{{Opening: true, Armed: true, HandedOver: true, Open: []partition.OpenTxn{{}}, Notes: []partition.TxnNote{{}}},
		{Partition: transaction.PartitionRecord{Name: "other"}, Open: []partition.OpenTxn{{}}}}
	for name, c := range map[string]struct {
		sibling      mirror.TopicDescription
		waited       time.Duration
		joins, waits bool
	}{
		"its command may follow": {sibling: mirror.TopicDescription{Phase: mirror.Sync}, waits: true},
		"no command has come":    {sibling: mirror.TopicDescription{Phase: mirror.Sync}, waited: siblingPatience},
		"it is draining":         {sibling: mirror.TopicDescription{Phase: mirror.Sync, Moving: true}, waited: siblingPatience, waits: true},
		"it was handed over":     {sibling: mirror.TopicDescription{Phase: mirror.Stopping, Moving: true}, joins: true},
	} {
		due := &mirroredTopic{Phase: mirror.Stopping, Verb: mirror.VerbSwitchover, openingAt: time.Now().Add(-c.waited)}
		r := &runner{Service: f.Service, name: "dr", siblings: []mirror.TopicDescription{c.sibling}}
		split[1].Joins = c.joins
		free, err := r.mayOpen([]*mirroredTopic{due}, func() bool { return true }, func() ([]transaction.Log, error) { return split, nil })
		if waits := len(free) == 0; err != nil || waits != c.waits {
			t.Errorf("%s: waits is %t (%v)", name, waits, err)
		}
	}
}

func TestARestartDuringASwitchoverKeepsAnInheritedTransactionOpen(t *testing.T) { // X12
	f, id := newFeedSource(t), core.TopicID{1}
	r, due := f.runner("dr"), []*mirroredTopic{{Topic: id}}
	logs := []transaction.Log{{Opening: true, Armed: true, HandedOver: true, Open: []partition.OpenTxn{{}}, Notes: []partition.TxnNote{{}}},
		{Partition: transaction.PartitionRecord{Name: "writable"}, Open: []partition.OpenTxn{{}}}}
	if found, _ := r.resolveOnce(due, logs); len(found) != 1 || transaction.Phase(found[0].Record.Phase) != transaction.PrepareAbort {
		t.Errorf("a transaction that moves in part: %+v", found)
	}
	testenv.Must(t, r.store.update(t.Context(), edits{topicKey(id): func(c *checkpoint) { c.Opened, c.Resolved = true, true }}))
	if found, _ := r.resolveOnce(due, logs); len(found) != 0 {
		t.Errorf("after the checkpoint: %+v", found)
	}
}

func TestDeletedOffsetHidesOnlyEarlierCommits(t *testing.T) {
	saved := checkpoint{DeletedOffsets: []deletedOffset{{Group: "g", Revision: 5}}}
	if !saved.hasDeleted(loggedOffset{Group: "g", Revision: 5}) || saved.hasDeleted(loggedOffset{Group: "g", Revision: 6}) {
		t.Error("the deletion does not end at its revision")
	}
}

func TestSwitchoverWaitsUntilAMissingGroupCountsAsDeleted(t *testing.T) { // X20
	f := newFeedSource(t)
	for name, c := range map[string]struct {
		missing []string
		other   mirror.Phase
		waited  time.Duration
		waits   bool
	}{
		"the other topic is unconfirmed": {[]string{"billing"}, mirror.Sync, 0, true},
		"no group is missing":            {nil, mirror.Sync, 0, false},
		"the other topic has diverged":   {[]string{"billing"}, mirror.Diverged, 0, false},
		"the wait is over":               {[]string{"billing"}, mirror.Sync, orders.ComparePatience, false},
	} {
		due := &mirroredTopic{Phase: mirror.Stopping, Verb: mirror.VerbSwitchover, openingAt: time.Now().Add(-c.waited - time.Millisecond)}
		other := &mirroredTopic{Phase: c.other, Desired: mirror.TypeSync}
		r := &runner{Service: f.Service, topics: map[string]*mirroredTopic{"due": due, "other": other}}
		r.last = &update{started: time.Now()}
		if r.offsets.missing = c.missing; r.awaitsSource(due, r.unsettledGroups()) != c.waits {
			t.Errorf("%s: the switchover waits: %t", name, !c.waits)
		}
	}
}

func TestFailoverShortensASwitchoversWaitForItsSource(t *testing.T) {
	r, openingAt := &runner{Service: newFeedSource(t).Service, name: "dr", openings: newOpenings()}, time.Now().Add(-10*time.Second)
	due := &mirroredTopic{Phase: mirror.Stopping, Verb: mirror.VerbSwitchover, openingAt: openingAt}
	for before, waits := range map[time.Duration]bool{time.Minute: true, time.Second: false, -time.Second: false} {
		if r.openings.note(&r.openings.failover, openingAt.Add(-before)); r.awaitsSource(due, unsettledGroups{}) != waits {
			t.Errorf("with a failover %s before the wait began, it goes on: %t", before, !waits)
		}
	}
}

func TestFinalReadLeavesOutASourceThatHasBecomeACopy(t *testing.T) { // D22
	f, id := newFeedSource(t), core.TopicID{1}
	r := &runner{Service: f.Service, session: newSession()}
	r.last = newUpdate(time.Now())
	for _, row := range []struct {
		verb                   mirror.Verb
		paused, isCopy, counts bool
	}{
		{mirror.VerbSwitchover, false, false, true}, {mirror.VerbSwitchover, false, true, false},
		{mirror.VerbStop, false, true, true}, {mirror.VerbStop, true, false, true}, {mirror.VerbStop, true, true, false},
	} {
		r.topics = map[string]*mirroredTopic{"orders": {TopicDescription: mirror.TopicDescription{Topic: id, Name: "orders", Phase: mirror.Sync, Paused: row.paused}}}
		moving := r.followTopic(mirror.TopicDescription{Topic: id, Name: "orders", Phase: mirror.Stopping, Verb: row.verb})
		r.source.topics["orders"] = sourceTopic{id: id, isCopy: row.isCopy}
		if _, counts := r.sourceOf(moving); counts != row.counts {
			t.Errorf("%+v: the source's offsets count: %t", row, counts)
		}
	}
}

func TestMissedGroupsAreCountedForTheirTopics(t *testing.T) {
	r := &runner{session: newSession()}
	r.source.groups = map[string]sourceGroup{
		"billing":  {offsets: map[topicPartition]commit{{"orders", 0}: {}, {"orders", 1}: {}, {"refunds", 0}: {}}},
		"shipping": {offsets: map[topicPartition]commit{{"orders", 0}: {}}},
		"local":    {offsets: map[topicPartition]commit{{"orders", 0}: {}}},
		"hidden":   {problem: "denied"},
	}
	skipped := map[string]string{"billing": copyBehind, "shipping": copyNotReady, "local": groupExcluded}
	for topic, want := range map[string]groupCount{"orders": {2, copyBehind}, "refunds": {1, copyBehind}, "other": {}} {
		if got := r.missedGroups(skipped).of(topic); got != want {
			t.Errorf("%s: got %+v, want %+v", topic, got, want)
		}
	}
	skipped["hidden"] = "denied"
	if missed := r.missedGroups(skipped); missed.of("orders").n != 3 || missed.of("other") != (groupCount{1, "denied"}) {
		t.Errorf("a group that could not be read does not count for every topic: %+v", missed)
	}
}
