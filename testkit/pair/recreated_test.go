package pair

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/actors/core"
	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
)

// oldCopyOf waits until the value is in the copy of a topic, and returns the name that the copy would be moved to.
func (d *datacenter) oldCopyOf(t *testing.T, topic, value string) string {
	t.Helper()
	now := d.awaitTopic(t, "dr", topic, "copied", func(now described) bool { return now.Partitions[0].DestinationOffset > 0 })
	d.awaitCommitted(t, topic, value)
	return core.OldCopyName(topic, now.TopicId)
}

func (d *datacenter) recreate(t *testing.T, topic string) {
	t.Helper()
	d.deleteTopic(t, topic)
	d.createTopic(t, topic, 1)
}

func (d *datacenter) awaitDeletedCopies(t *testing.T, want int) (copies []admin.DeletedCopy) {
	t.Helper()
	eventually(t, fmt.Sprint(want, " deleted copies at ", d.Cluster), func() (string, bool) {
		mirrors, err := d.admin.Describe(t.Context(), "dr")
		if err != nil {
			return err.Error(), false
		}
		copies = mirrors[0].DeletedTopics
		return fmt.Sprint(len(copies), " deleted and ", len(mirrors[0].Topics), " other topics"), len(copies) == want
	})
	return copies
}

// awaitReplaced waits for a new topic under the name of an old copy.
func (d *datacenter) awaitReplaced(t *testing.T, topic, oldCopy string) {
	t.Helper()
	d.awaitTopic(t, "dr", topic, "replaced", func(now described) bool {
		return core.OldCopyName(topic, now.TopicId) != oldCopy && now.Partitions[0].DestinationOffset >= 0
	})
}

func TestRecreatedTopicIsGatedFromItsFirstRecord(t *testing.T) {
	t.Parallel()
	byName := func(t *testing.T, d *datacenter) {
		if results, err := d.admin.AddTopics(t.Context(), "dr", map[string]int8{"orders": admin.Sync}); err != nil || results[0].Err != nil {
			t.Fatal(results, err)
		}
	}
	byPattern := func(t *testing.T, d *datacenter) { d.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync") }
	underAsyncPattern := func(t *testing.T, d *datacenter) {
		d.onMirror(t, 0, "", "--start", "--topics", ".*")
		d.onMirror(t, 0, "", "--alter", "--topics", "orders", "--sync")
	}
	single := func(t *testing.T, cluster string) *datacenter { return start(t, singleBroker(cluster)) }
	nodes := func(t *testing.T, cluster string) *datacenter {
		return startNodes(t, process.Spec{Cluster: cluster}, site.NodeOptions{})
	}
	for name, test := range map[string]struct {
		site  func(*testing.T, string) *datacenter
		start func(*testing.T, *datacenter)
	}{"name": {single, byName}, "pattern": {single, byPattern}, "ASYNC pattern": {single, underAsyncPattern}, "multi-node": {nodes, byPattern}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, destination := test.site(t, "dc1"), test.site(t, "dc2")
			source.createTopic(t, "orders", 1)
			destination.createMirror(t, "dr", source)
			test.start(t, destination)
			destination.onMirror(t, 0, "", "--alter", "--topics", "orders", "--sync", "--wait")
			source.produceOnceOpen(t, "orders", "first life")
			first := destination.oldCopyOf(t, "orders", "first life")
			source.commitOffset(t, "billing", "orders", 1)
			destination.awaitGroupOffset(t, "billing", "orders", 1)

			source.recreate(t, "orders")
			source.produceOnceOpen(t, "orders", "second life")
			second := destination.oldCopyOf(t, "orders", "second life")
			source.recreate(t, "orders")
			source.produceOnceOpen(t, "orders", "third life")
			source.appendRecords(t, "orders", 49)
			source.Kill()

			destination.onMirror(t, 0, "failover of 1 topic(s)", "--failover", "--wait")
			if seen := destination.consume(t, "orders", 0); !seen.has("third life") || seen.has("first life") || seen.hw < 50 {
				t.Fatalf("after the failover the topic ends at %d: %q", seen.hw, seen.bytes)
			}
			destination.wantGroupOffset(t, "billing", "orders", -1)
			destination.awaitCommitted(t, first, "first life")
			destination.awaitCommitted(t, second, "second life")
			destination.onMirror(t, 0, second, "--describe")
			destination.wantAnswer(t, first, 0, acksAll(patience, "refused"), perr.ReadOnlyTopic)
		})
	}
}

func TestTopicRecreatedWhileTheDestinationIsDown(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	long := strings.Repeat("x", 249)
	topics, old := []string{"orders", long, "logs", "paused"}, map[string]string{}
	for _, topic := range topics {
		source.createTopic(t, topic, 1)
		source.mustProduce(t, topic, 0, "first life")
	}
	destination.onMirror(t, 0, "", "--start", "--topics", "orders,x.*,paused", "--sync", "--wait")
	destination.onMirror(t, 0, "", "--start", "--topics", "logs", "--wait")
	for _, topic := range topics {
		old[topic] = destination.oldCopyOf(t, topic, "first life")
	}
	destination.onMirror(t, 0, "", "--pause", "--topics", "paused", "--wait")
	destination.Kill()
	for _, topic := range append(topics, "orders") {
		source.recreate(t, topic)
	}
	source.wantClosed(t, "orders")
	source.Kill()
	source.restart(t)
	destination.restart(t)
	for _, topic := range topics {
		source.produceOnceOpen(t, topic, "second life")
	}
	destination.awaitDeletedCopies(t, len(topics))
	destination.Kill()
	destination.restart(t)
	for _, topic := range topics {
		destination.awaitReplaced(t, topic, old[topic])
		destination.awaitCommitted(t, topic, "second life")
		destination.awaitCommitted(t, old[topic], "first life")
	}

	mustStop(t, destination)
	mustStop(t, source)
	onJournal := func(want string, args ...string) {
		t.Helper()
		wantExit(t, 0, append(args, destination.dirs()...), want)
	}
	destination.wantJournalsIntact(t)
	onJournal("partition/"+old["orders"][len("__old.orders."):], "journal", "dump", "--json", "--topic", old["orders"])
	onJournal("TopicRenamed", "audit", "history", "--topic", "orders")
	onJournal(`"logEnd": 1,`, "audit", "replay", "--json", "--topic", old["orders"], "--partition", "0")
}

func TestChainOfMirrorsFollowsARecreatedTopic(t *testing.T) {
	t.Parallel()
	source, near := smallPair(t)
	far := start(t, process.Spec{Cluster: "dc3", Brokers: 1})
	far.createMirror(t, "dr", near)
	source.createTopic(t, "orders", 1)
	source.mustProduce(t, "orders", 0, "first life")
	near.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	far.onMirror(t, 0, "", "--start", "--topics", ".*", "--wait")
	old := far.oldCopyOf(t, "orders", "first life")
	source.recreate(t, "orders")
	source.produceOnceOpen(t, "orders", "second life")
	far.awaitReplaced(t, "orders", old)
	far.awaitCommitted(t, "orders", "second life")
	if copies := far.awaitDeletedCopies(t, 1); copies[0].TopicName != old {
		t.Errorf("the old copy is %q, want %q", copies[0].TopicName, old)
	}
}

func TestPatternDoesNotStartFromTheCopyOfADeletedTopic(t *testing.T) {
	t.Parallel()
	source, near := patternPair(t, "orders.*", "orders", "orders-old")
	source.deleteTopic(t, "orders-old")
	near.awaitDeletedCopies(t, 1)
	far := start(t, singleBroker("dc3"))
	far.createMirror(t, "dr", near)
	far.onMirror(t, 0, "", "--start", "--topics", "orders.*", "--wait")
	// The mirror has looked for topics by itself once it has found this one.
	source.createTopic(t, "orders-new", 1)
	source.produceOnceOpen(t, "orders-new", "new")
	far.oldCopyOf(t, "orders-new", "new")
	if topics, err := far.kadm().ListTopics(t.Context()); err != nil || topics.Has("orders-old") {
		t.Fatalf("the third site has the topics %q (%v)", topics.Names(), err)
	}
	far.runMirrors(t, 0, "--start --mirror dr --topics orders-old", "[orders-old]")
}

func TestKeptCopyAtTheSourceIsNoGapInItsMirror(t *testing.T) {
	t.Parallel()
	source, near := smallPair(t)
	source.createTopic(t, "orders", 1)
	source.mustProduce(t, "orders", 0, "first life")
	near.onMirror(t, 0, "", "--start", "--topics", "orders.*", "--sync", "--wait")
	old := near.oldCopyOf(t, "orders", "first life")
	source.recreate(t, "orders")
	near.awaitReplaced(t, "orders", old)
	near.createTopic(t, "left-out", 1)
	far := start(t, singleBroker("dc3"))
	far.createMirror(t, "dr", near)
	far.onMirror(t, 0, "", "--start", "--topics", "orders", "--wait")
	far.awaitMirrors(t, "--failover --preview --mirror dr", "left-out")
	preview := strings.Fields("mirrors --failover --preview --mirror dr --bootstrap-server " + far.Bootstrap()[0])
	if out := wantExit(t, 0, preview); strings.Contains(out, old) {
		t.Errorf("the preview counts the kept copy:\n%s", out)
	}
}

func TestTopicThatWasTakenOverKeepsItsName(t *testing.T) {
	t.Parallel()
	source, destination := patternPair(t, "orders", "orders")
	destination.onMirror(t, 0, "", "--failover", "--wait")
	destination.mustProduce(t, "orders", 0, "written here")
	// Until then, new patterns would only be saved for the old source's rejoin.
	eventually(t, "the old source confirms the end of the patterns", func() (string, bool) {
		mirrors, err := destination.admin.Describe(t.Context(), "dr")
		return fmt.Sprint("unconfirmed, error ", err), err == nil && !mirrors[0].PatternsUnconfirmed
	})
	destination.onMirror(t, 0, "", "--alter", "--include", ".*", "--sync", "--wait")
	source.recreate(t, "orders")
	source.produceOnceOpen(t, "orders", "unprotected")
	destination.onMirror(t, 0, `"orders" is not mirrored`, "--describe")
	destination.onMirror(t, 1, "different topics", "--start", "--topics", "orders")
	destination.awaitCommitted(t, "orders", "written here")
}

func TestRestoredSourceConfirmsNoDeletion(t *testing.T) {
	t.Parallel()
	source, destination := start(t, process.Spec{Cluster: "dc1", Brokers: 1}), start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	destination.createMirror(t, "dr", source, "lockstep.deleted.topic.retention.ms", "3600000")
	source.createTopic(t, "undeleted", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	backup := source.backUp(t)
	source.createTopic(t, "orders", 1)
	source.produceOnceOpen(t, "orders", "only the mirror has it")
	old := destination.oldCopyOf(t, "orders", "only the mirror has it")
	source.deleteTopic(t, "undeleted")
	destination.awaitDeletedCopies(t, 1)
	source.restore(t, backup)

	destination.awaitTopic(t, "dr", "orders", "ORPHANED", func(now described) bool { return now.Phase == "ORPHANED" })
	destination.awaitDeletedCopies(t, 0)
	destination.logged(t, "level=WARN", "ORPHANED", "topic=orders", "--stop")
	destination.onMirror(t, 0, "1 ORPHANED copies stay", "--prune")
	source.createTopic(t, "orders", 1)
	source.produceOnceOpen(t, "orders", "after the restore")
	destination.awaitReplaced(t, "orders", old)
	destination.awaitCommitted(t, "orders", "after the restore")
	if code, h := destination.mirrorsHealth(t); code != http.StatusServiceUnavailable || !strings.Contains(fmt.Sprint(h.Topics), old+" ORPHANED") {
		t.Errorf("health: %d %+v", code, h)
	}
	destination.onMirror(t, 1, "moved aside", "--recover", "--topics", old)
	destination.awaitCommitted(t, old, "only the mirror has it")
	destination.onMirror(t, 1, "needs --topics", "--prune", "--force")
	destination.onMirror(t, 0, "Removed 1 of 1", "--prune", "--force", "--topics", "orders")
	destination.awaitCommitted(t, "orders", "after the restore")
}

func TestOldCopyGetsItsNameBackWhenTheSourceHasItAgain(t *testing.T) {
	t.Parallel()
	source, destination := start(t, process.Spec{Cluster: "dc1", Brokers: 1}), start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	destination.createMirror(t, "dr", source)
	source.createTopic(t, "orders", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	source.produceOnceOpen(t, "orders", "in the backup")
	backup := source.backUp(t)
	source.produceOnceOpen(t, "orders", "only the copy has it")
	old := destination.oldCopyOf(t, "orders", "only the copy has it")
	source.recreate(t, "orders")
	destination.awaitReplaced(t, "orders", old)
	source.deleteTopic(t, "orders")
	destination.awaitDeletedCopies(t, 2)
	source.restore(t, backup)
	destination.awaitTopic(t, "dr", old, "ORPHANED", func(now described) bool { return now.Phase == "ORPHANED" })
	destination.onMirror(t, 0, "Removed 1 of 1", "--prune")

	destination.onMirror(t, 1, "gets its name back", "--start", "--topics", "orders", "--sync")
	destination.onMirror(t, 0, "", "--stop", "--topics", old, "--wait")
	destination.onMirror(t, 0, "", "--start", "--topics", "orders", "--sync")
	destination.awaitTopic(t, "dr", "orders", "DIVERGED", func(now described) bool { return now.Phase == "DIVERGED" })
	destination.Kill()
	destination.restart(t)
	destination.awaitCommitted(t, "orders", "only the copy has it")
	destination.onMirror(t, 0, "", "--recover", "--topics", "orders", "--accept-source")
	destination.onMirror(t, 0, "", "--alter", "--topics", "orders", "--sync", "--wait")
	source.produceOnceOpen(t, "orders", "after the restore")
	destination.awaitCommitted(t, "orders", "after the restore")
	destination.awaitCommitted(t, "orders", "in the backup")
}

func TestOldCopyKeepsTheACLsOfItsFormerName(t *testing.T) {
	t.Parallel()
	listener, address := scramListener(t, "SASL_PLAINTEXT")
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1})
	destination := start(t, process.Spec{Cluster: "dc2", Brokers: 1, Args: append(listener, withAuthorizer...)})
	mayRead := func(topic string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(topic).Operations(kadm.OpRead, kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	for _, acl := range []*kadm.ACLBuilder{mayRead("*").Allow("User:eve"), mayRead("orders").Deny("User:eve").Allow("User:shop")} {
		if _, err := destination.kadm().CreateACLs(t.Context(), acl); err != nil {
			t.Fatal(err)
		}
	}
	destination.setPassword(t, "eve", mirrorPassword)
	destination.setPassword(t, "shop", mirrorPassword)
	source.createTopic(t, "orders", 1)
	source.mustProduce(t, "orders", 0, "secret")
	destination.createMirror(t, "dr", source)
	destination.onMirror(t, 0, "", "--start", "--topics", "orders", "--sync", "--wait")
	old := destination.oldCopyOf(t, "orders", "secret")
	source.recreate(t, "orders")
	destination.awaitReplaced(t, "orders", old)

	for user, want := range map[string]bool{"eve": false, "shop": true} {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: user, Pass: mirrorPassword}.AsSha512Mechanism()), kgo.ConsumeTopics(old))
		noError(t, err)
		fetched := client.PollFetches(t.Context())
		if client.Close(); (fetched.NumRecords() > 0) != want {
			t.Errorf("%s read %d records of the old copy: %v", user, fetched.NumRecords(), fetched.Err())
		}
	}
}

func TestCopyOfADeletedTopicDoesNotBlockASimilarName(t *testing.T) {
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders.eu", 1)
	east.writeEach(t, "orders.eu", "old")
	east.deleteTopic(t, "orders.eu")
	east.createTopic(t, "orders_eu", 1)
	east.writeEach(t, "orders_eu", "new")
	awaitHealed(t, east, west)
	loseWriter(t, true, east, west)
	west.wantStable(t, "orders_eu", "new")
}
