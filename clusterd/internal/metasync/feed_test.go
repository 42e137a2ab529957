package metasync

import (
	"fmt"
	"log/slog"
	"testing"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/journal/memory"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// feedSource is a one-broker cluster with topics orders and payroll, and one reader of its feed.
type feedSource struct {
	*Service
	t       *testing.T
	asker   access.Asker
	request messages.FetchMirrorMetadataRequest
}

func newFeedSource(t *testing.T) *feedSource {
	s, clock, log := New(shell.Env{}), shell.NewRealClock(), slog.New(slog.DiscardHandler)
	cluster, err := broker.Start(broker.Options{Cluster: "east", Control: memory.New(memory.Options{}), Clock: clock, Logger: log, MetadataSync: s,
		Groups: group.DefaultSettings(), Volumes: []broker.Volume{{ID: 1, Store: memory.New(memory.Options{}), Dir: t.TempDir()}}})
	testenv.Must(t, err)
	t.Cleanup(func() { s.Close(); cluster.Close(); clock.Close() })
	testenv.Must(t, s.Start(Options{Cluster: cluster, Log: log}))
	f := &feedSource{Service: s, t: t, asker: access.Asker{Principal: "User:dr"}}
	for _, name := range []string{"orders", "payroll"} {
		apply(f, cluster.CreateTopic, controller.CreateTopic{Name: name, Partitions: 1, Replication: 1})
	}
	return f
}

func apply[C controller.Command](f *feedSource, send func(C, func(any)), cmd C) {
	f.await(func(reply func(any)) { send(cmd, reply) })
}

func (f *feedSource) await(send func(reply func(any))) {
	f.t.Helper()
	replies := make(chan any, 1)
	send(func(reply any) { replies <- reply })
	if failed, ok := (<-replies).(shell.Failed); ok {
		f.t.Fatal(failed.Text)
	}
}

func (f *feedSource) tellGroup(name string, build func(core.RequestID) group.Command) {
	f.await(func(reply func(any)) { f.Cluster.Group(name, build, reply) })
}

func (f *feedSource) commit(name, topic string, offset core.Offset) {
	f.tellGroup(name, func(ref core.RequestID) group.Command {
		return group.OffsetCommit{Ref: ref, Group: name, Generation: -1, Offsets: []group.OffsetToCommit{{Topic: topic, Offset: offset}}}
	})
}

func (f *feedSource) next() *feedResponse {
	f.t.Helper()
	resp := &feedResponse{}
	testenv.Must(f.t, f.ServeFeed(f.t.Context(), &f.request, f.asker, resp))
	f.request.FeedId, f.request.Sequence = resp.FeedId, resp.Sequence
	return resp
}

func TestFeedCostsWhatChanged(t *testing.T) {
	f := newFeedSource(t)
	for i := range 10_000 {
		f.commit(fmt.Sprint("group-", i), "orders", 1)
	}
	first, idle := f.next(), f.next()
	f.commit("group-7", "orders", 2)
	f.commit("group-7", "orders", 3)
	delta := f.next()
	size := func(r *feedResponse) int { return len(r.AppendTo(nil)) }
	t.Logf("response bytes: first %d, idle %d, one changed group %d", size(first), size(idle), size(delta))
	if len(first.Groups) != 10_000 || size(idle) > 64 || size(delta) > 128 || delta.Groups[0].Topics[0].Offsets[0].Offset != 3 {
		t.Errorf("%d groups at first, then %+v and %+v", len(first.Groups), idle, delta)
	}
}

func TestFeedListsAGroupThatHasGotAMember(t *testing.T) {
	f := newFeedSource(t)
	f.commit("g", "orders", 1)
	f.next()
	for _, joined := range []group.Event{group.AssignmentCommitted{Group: "g"}, group.ConsumerChanged{Group: "g"}} {
		if f.GroupEvent(joined); len(f.next().Groups) != 1 {
			t.Errorf("after %T, a mirror does not learn the group's protocol type", joined)
		}
	}
}

func TestFeedShowsTransactionalOffsetsOnceCommitted(t *testing.T) {
	f := newFeedSource(t)
	for _, commit := range []bool{false, true} {
		f.tellGroup("g", func(ref core.RequestID) group.Command {
			return group.TxnOffsetCommit{Ref: ref, Group: "g", ProducerID: 1, Generation: -1, Offsets: []group.OffsetToCommit{{Topic: "orders", Offset: 5}}}
		})
		if g := f.next().Groups[0]; len(g.Topics) != 0 || len(g.UnstableTopics) != 1 {
			t.Errorf("open transaction: %+v", g)
		}
		f.tellGroup("g", func(ref core.RequestID) group.Command {
			return group.EndTxnOffsets{Ref: ref, Group: "g", ProducerID: 1, Commit: commit}
		})
		if g := f.next().Groups[0]; (len(g.Topics) == 1) != commit || len(g.UnstableTopics) != 0 {
			t.Errorf("commit=%t: %+v", commit, g)
		}
	}
}

func TestACompleteFeedNamesDeletedGroups(t *testing.T) {
	f := newFeedSource(t)
	f.commit("billing", "orders", 1)
	f.next()
	f.tellGroup("billing", func(ref core.RequestID) group.Command { return group.DeleteGroup{Ref: ref, Group: "billing"} })
	apply(f, f.Cluster.AlterBroker, controller.AlterBroker{Broker: core.NoReplica, Set: map[string]string{"log.retention.ms": "5000"}})
	if r := f.next(); !r.Complete || len(r.Groups) != 1 || len(r.Groups[0].Topics) != 0 || !r.Groups[0].Deleted {
		t.Errorf("complete: %t, with the groups %+v", r.Complete, r.Groups)
	}
}

func TestFirstReadAfterARestartNamesTheGroupsDeletedSince(t *testing.T) { // X20
	f := newFeedSource(t)
	f.commit("billing", "orders", 1)
	f.tellGroup("billing", func(ref core.RequestID) group.Command { return group.DeleteGroup{Ref: ref, Group: "billing"} })
	for _, restarted := range []string{"the reader", "the source"} {
		if r := f.next(); !r.Complete || len(r.Groups) != 1 || !r.Groups[0].Deleted {
			t.Errorf("%s has restarted: complete: %t, with the groups %+v", restarted, r.Complete, r.Groups)
		}
		f.request.FeedId[0]++
	}
}

func TestFeedObeysTheSourcesACLs(t *testing.T) {
	f := newFeedSource(t)
	f.asker.Settings.On = true
	f.commit("billing", "orders", 1)
	f.commit("billing", "payroll", 1)
	f.commit("hr", "orders", 1)
	if r := f.next(); len(r.Topics)+len(r.Groups) != 0 || r.AllGroupsAllowed {
		t.Errorf("without ACLs: %+v", r)
	}
	apply(f, f.Cluster.CreateACLs, controller.CreateACLs{Bindings: []access.Binding{readACL(access.Topic, "orders", "User:dr"), readACL(access.Group, "billing", "User:dr")}})
	if r := f.next(); len(r.Topics) != 1 || r.Topics[0].Settings != nil || len(r.Groups) != 1 || len(r.Groups[0].Topics) != 1 || r.Acls != nil {
		t.Errorf("with READ on one topic and one group: %+v", r)
	}
}

func TestFeedTellsAMirrorThatItHidesOffsets(t *testing.T) {
	f := newFeedSource(t)
	f.asker.Settings.On = true
	cluster := readACL(access.Cluster, access.ClusterName, "User:dr")
	cluster.Operation = access.ClusterAction
	apply(f, f.Cluster.CreateACLs, controller.CreateACLs{Bindings: []access.Binding{cluster, readACL(access.Topic, "orders", "User:dr"), readACL(access.Group, "billing", "User:dr")}})
	f.commit("billing", "orders", 1)
	f.commit("hr", "payroll", 1)
	if r := f.next(); r.HidesOffsets {
		t.Errorf("while only a hidden topic has a hidden group: %+v", r)
	}
	f.commit("hr", "orders", 1)
	if r := f.next(); !r.HidesOffsets || len(r.Groups) != 0 {
		t.Errorf("after a hidden group has committed: %+v", r)
	}
}

func TestFeedExportsCredentialsOnlyByGrant(t *testing.T) {
	f := newFeedSource(t)
	f.request.IncludeCredentials = true
	f.asker.Settings = access.Settings{On: true, Super: map[access.Principal]bool{"User:dr": true}}
	apply(f, f.Cluster.AlterCredentials, controller.AlterCredentials{Changes: []controller.CredentialChange{
		{Of: userKey("app", 1).User, Credential: access.ScramSHA256.Salted([]byte("password"), []byte("salt"), 4096)}}})
	if u := f.next().Users[0]; u.StoredKey != nil || u.ServerKey != nil || u.Salt != nil {
		t.Error("a super user got keys without the grant")
	}
	apply(f, f.Cluster.AlterBroker, controller.AlterBroker{Broker: core.NoReplica, Set: map[string]string{ExportCredentialsTo: "User:dr"}})
	if r := f.next(); len(r.Users) != 1 || r.Users[0].StoredKey == nil {
		t.Error("no keys after the grant")
	}
}

func TestChangeLogRejectsCursorsItCannotServe(t *testing.T) {
	l := newChangeLog([16]byte{1}, 2)
	start := l.head
	for _, name := range []string{"a", "b", "a"} {
		l.GroupEvent(group.GroupDeleted{Group: name})
	}
	changes, head, ok := l.since(start)
	if !ok || len(changes) != 2 {
		t.Errorf("changes: %v", changes)
	}
	l.GroupEvent(group.GroupDeleted{Group: "c"})
	for from, want := range map[cursor]bool{head: true, start: false, {sequence: head.sequence}: false, {head.feed, 99}: false} {
		if _, _, ok := l.since(from); ok != want {
			t.Errorf("cursor %v served: %t", from, ok)
		}
	}
}

func TestFeedListsATopicThatStopsBeingACopy(t *testing.T) {
	log, id := newChangeLog([16]byte{1}, 10), core.TopicID{1}
	log.Published([]image.Fact{image.TopicChanged{Topic: image.Topic{ID: id, Name: "orders"}}})
	for _, step := range []struct {
		mirror core.MirrorName
		state  image.MirrorState
		listed int
	}{{"dr", image.MirrorMirroring, 1}, {"other", image.MirrorStopped, 0}, {"dr", image.MirrorStopping, 0}, {"dr", image.MirrorStopped, 1}} {
		before := log.head
		log.Published([]image.Fact{image.MirrorTopicChanged{ID: id, Topic: image.MirrorTopic{Mirror: step.mirror, State: step.state}}})
		if changes, _, _ := log.since(before); len(changes) != step.listed {
			t.Errorf("%+v: the feed lists %v", step, changes)
		}
	}
}

func TestCopyPassesOnThatItsSourceHasSuspendedCleanup(t *testing.T) {
	f, id := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(id)
	for _, suspended := range []bool{true, false} {
		f.next()
		testenv.Must(t, f.store.update(t.Context(), edits{topicKey(id): func(c *checkpoint) { c.SourceSuspended = suspended }}))
		if topics := f.next().Topics; len(topics) != 1 || topics[0].CleanupSuspended != suspended {
			t.Errorf("suspended at the source: %t; the feed has %+v", suspended, topics)
		}
	}
}

func TestDefaultsAreKnownAfterATermHasEnded(t *testing.T) {
	f, n := newFeedSource(t), NewNode(shell.Env{})
	n.limits.Store(&remoteLimits{Options: f.Options})
	between := n.DefaultsDigest()
	if n.service.Store(f.Service); between != n.DefaultsDigest() {
		t.Errorf("the digest is %q between two terms, and %q within one", between, n.DefaultsDigest())
	}
}
