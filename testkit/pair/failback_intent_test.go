package pair

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
)

// wantBeforeTheMove checks that a failback printed the texts before it began to move the writes.
func wantBeforeTheMove(t *testing.T, output string, texts ...string) {
	t.Helper()
	before, _, _ := strings.Cut(output, "[3/4]")
	wantText(t, before, texts...)
}

func TestFailbackInheritsTheFiltersOfTheMirror(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, singleBroker("west"))
	east.createTopic(t, "orders", 1)
	west.createMirror(t, "dr", east, "groups.exclude", "indexer", "topic.properties.exclude", "retention.ms", "fetch.backoff.ms", "50")
	west.runMirrors(t, 0, "--start --mirror dr --topics orders --sync --wait")
	east.appendRecords(t, "orders", 10)
	roundTrip := func() string {
		for _, group := range []string{"indexer", "search"} {
			east.commitOffset(t, group, "orders", 4)
		}
		east.Kill()
		west.runMirrors(t, 0, "--failover --mirror dr --wait")
		for _, group := range []string{"indexer", "search"} {
			west.commitOffset(t, group, "orders", 9)
		}
		west.alterSetting(t, "orders", "retention.ms", "86400000", nil)
		east.restart(t)
		return west.failBack(t, 0)
	}
	wantBeforeTheMove(t, roundTrip(), "inherits groups.exclude=indexer", "inherits fetch.backoff.ms=50", "topic orders retention.ms: it is \"86400000\" at cluster west")
	east.wantGroupOffset(t, "indexer", "orders", 4)
	east.wantGroupOffset(t, "search", "orders", 9)

	t.Log("the next failback reuses dr-failback, and dr has changed")
	changes := map[string]string{"groups.exclude": "search", "topic.properties.exclude": "", "fetch.backoff.ms": "60"}
	noError(t, west.admin.ConfigureMirror(t.Context(), "dr", changes))
	wantBeforeTheMove(t, roundTrip(), "drops topic.properties.exclude", "inherits fetch.backoff.ms=60")
	east.wantGroupOffset(t, "indexer", "orders", 9)
	east.wantGroupOffset(t, "search", "orders", 4)
	east.awaitSetting(t, "orders", "retention.ms", "86400000")
}

// joinAndHang leaves a member in a group that commits an offset and is never heard from again.
func (d *datacenter) joinAndHang(t *testing.T, group, topic string, offset int64) {
	t.Helper()
	d.commitOffset(t, group, topic, offset)
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.InstanceID, join.ProtocolType = group, new("consumer-1"), "consumer"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 600_000, 600_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	joined, err := join.RequestWith(soon(t), d.admin.Kafka)
	if err != nil || joined.ErrorCode != 0 {
		t.Fatalf("join: %v, %+v", err, joined)
	}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.Generation, sync.MemberID, sync.InstanceID = group, joined.Generation, joined.MemberID, join.InstanceID
	sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
	if synced, err := sync.RequestWith(soon(t), d.admin.Kafka); err != nil || synced.ErrorCode != 0 {
		t.Fatalf("sync: %v, %+v", err, synced)
	}
}

func TestRewindSurvivesAFailbackPastADeadMember(t *testing.T) {
	t.Parallel()
	inBothModes(t, singleBroker("east"), func(t *testing.T, east *datacenter) {
		west := start(t, singleBroker("west"))
		east.createTopic(t, "orders", 1)
		west.protect(t, "dr", east, "orders")
		east.appendRecords(t, "orders", 10)
		east.joinAndHang(t, "billing", "orders", 10)
		west.awaitGroupOffset(t, "billing", "orders", 10)
		east.Kill()
		west.runMirrors(t, 0, "--failover --mirror dr --wait")
		west.commitOffset(t, "billing", "orders", 5)
		east.restart(t)

		wantText(t, west.failBack(t, 0, "--prepare"), "Failback prepared")
		east.wantGroupOffset(t, "billing", "orders", 5)
		west.writeOrders(t, -1, "west still takes the writes")
		west.commitOffset(t, "billing", "orders", 2)
		wantText(t, west.failBack(t, 0), "Failback complete")
		east.wantGroupOffset(t, "billing", "orders", 2)
		west.awaitGroupOffset(t, "billing", "orders", 2)
	})
}

func TestTopicDeletedAtTheDestinationStaysDeletedAfterAFailback(t *testing.T) {
	t.Parallel()
	inBothModes(t, singleBroker("east"), func(t *testing.T, east *datacenter) {
		west := start(t, singleBroker("west"))
		east.createTopic(t, "orders", 1)
		east.createTopic(t, "orders-old", 1)
		west.protect(t, "dr", east, "orders.*")
		// The name is free, and the records are kept under another.
		wantDeleted := func(topic string) {
			t.Helper()
			mirrors, err := east.admin.Describe(t.Context(), "dr-failback")
			noError(t, err)
			if !slices.ContainsFunc(mirrors[0].DeletedTopics, func(c admin.DeletedCopy) bool { return c.SourceName == topic }) {
				t.Fatalf("east has no copy of %s among %+v", topic, mirrors[0].DeletedTopics)
			}
			east.createTopic(t, topic, 1)
			east.produceOnceOpen(t, topic, "usable")
			west.awaitSync(t, "dr", topic)
			west.sameLogAs(t, east, topic, 1)
		}
		east.mustProduce(t, "orders", 0, "before")
		east.mustProduce(t, "orders-old", 0, "before")
		west.runMirrors(t, 0, "--failover --mirror dr --wait")
		west.awaitTopic(t, "dr", "orders-old", "known to east", func(d described) bool { return !d.TellingSource })
		west.deleteTopic(t, "orders-old")
		wantBeforeTheMove(t, west.failBack(t, 0), "topic orders-old: cluster west has deleted it")
		wantDeleted("orders-old")

		t.Log("a failback needs no other topic")
		west.runMirrors(t, 0, "--switchover --mirror dr --topics orders --wait")
		west.deleteTopic(t, "orders")
		wantText(t, west.failBack(t, 0), "topic orders: cluster west has deleted it")
		wantDeleted("orders")
	})
}

func TestRemediesForTopicsThatAFailbackLeavesOut(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, "orders.*", "orders", "orders-a", "orders-b")
	west.onMirror(t, 0, "", "--switchover", "--wait")
	for _, topic := range []string{"orders-a", "orders-b"} {
		west.deleteTopic(t, topic)
		west.createTopic(t, topic, 1)
	}
	west.createTopic(t, "refunds", 1)
	for _, topic := range []string{"orders-a", "refunds"} {
		west.mustProduce(t, topic, 0, "at west")
	}
	const include = "--alter --mirror dr --include refunds --sync"
	wantBeforeTheMove(t, west.failBack(t, 2), "topic orders-a: it does not move", "delete the topic at one site", include)

	east.deleteTopic(t, "orders-a")
	west.deleteTopic(t, "orders-b")
	west.runMirrors(t, 0, include)
	west.awaitTopic(t, "dr", "orders-b", "a copy of east's again", func(d described) bool { return d.Partitions[0].DestinationOffset >= 0 })
	wantText(t, west.failBack(t, 2), "if the topic was deleted, repeat with --accept-source")
	wantText(t, west.failBack(t, 0, "--accept-source"), "Failback complete")
	for _, topic := range []string{"orders-a", "orders-b", "refunds"} {
		east.produceOnceOpen(t, topic, "at east")
		west.sameLogAs(t, east, topic, 1)
	}
	east.wantRecords(t, "orders-a", "at west")
	east.wantRecords(t, "refunds", "at west")
}

func TestFailbackListsWhatDoesNotComeBack(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "east", Brokers: 1, Args: withAuthorizer}, process.Spec{Cluster: "west", Brokers: 1, Args: withAuthorizer}, 1)
	east.appendRecords(t, "orders", 3)
	east.allowWriters(t, "User:kept", "User:revoked")
	west.awaitWriters(t, "User:kept", "User:revoked")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")

	west.revokeWriters(t, "User:revoked")
	west.allowWriters(t, "User:added")
	west.setPassword(t, "alice", "secret")
	west.alterQuota(t, false)
	out := west.failBack(t, 0)
	wantBeforeTheMove(t, out, "user alice (SCRAM-SHA-512): only cluster west has it", "quota user=shop: only cluster west has it")
	if strings.Contains(out, "User:kept") || strings.Contains(out, "User:added") || strings.Contains(out, "User:revoked") {
		t.Errorf("an ACL that both sites have is listed: %s", out)
	}
	east.awaitWriters(t, "User:added", "User:kept")
}

func TestHandMadeReverseMirrorInheritsTheGroupFilter(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, singleBroker("west"))
	east.createTopic(t, "orders", 1)
	east.appendRecords(t, "orders", 10)
	east.commitOffset(t, "indexer", "orders", 4)
	west.createMirror(t, "dr", east, "groups.exclude", "indexer")
	west.runMirrors(t, 0, "--start --mirror dr --topics orders --sync --wait")
	west.awaitMetadata(t, "indexer excluded by")
	if skipped := west.metric(t, "kafka_server_mirror_task_skipped_items"); skipped != 0 {
		t.Errorf("%v items raise an alert, although the operator excluded them", skipped)
	}
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.commitOffset(t, "indexer", "orders", 9)
	east.createMirror(t, "back", west)
	east.runMirrors(t, 0, "--start --mirror back --topics orders --sync --wait", "groups.exclude=indexer")
	east.runMirrors(t, 0, "--switchover --mirror back --wait")
	east.wantGroupOffset(t, "indexer", "orders", 4)
}

func TestDeletionsInStep2ComeBack(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, "orders.*", "orders", "orders-old")
	west.onMirror(t, 0, "", "--switchover", "--wait")
	west.failBack(t, 0, "--prepare")
	west.deleteTopic(t, "orders-old")
	west.deleteTopic(t, "orders")
	west.createTopic(t, "orders", 1)
	west.produceOnceOpen(t, "orders", "in the new topic")
	west.failBack(t, 0)
	east.wantRecords(t, "orders", "in the new topic")
	east.createTopic(t, "orders-new", 1)
	west.awaitSync(t, "dr", "orders-new") // so discovery has run
	if topics, err := west.kadm().ListTopics(t.Context()); err != nil || topics.Has("orders-old") {
		t.Errorf("west has the topics %q (%v)", topics.Names(), err)
	}
}

func TestPatternDoesNotCopyADeletedTopicFromTheOldSource(t *testing.T) {
	t.Parallel()
	_, west := patternPair(t, "orders.*", "orders")
	west.onMirror(t, 0, "", "--switchover", "--wait")
	west.deleteTopic(t, "orders")
	west.runMirrors(t, 0, "--start --mirror dr --topics orders.*")
	if topics, err := west.kadm().ListTopics(t.Context()); err != nil || topics.Has("orders") {
		t.Fatalf("west has the topics %q (%v)", topics.Names(), err)
	}
	west.runMirrors(t, 0, "--start --mirror dr --topics orders", "[orders]")
}

func TestRemediesOfAFailbackThatIsRefused(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, "orders.*", "orders")
	west.onMirror(t, 0, "", "--switchover", "--wait")
	grow := func(d *datacenter) {
		if grown, err := d.kadm().CreatePartitions(t.Context(), 1, "orders"); err != nil || grown.Error() != nil {
			t.Fatal(err, grown)
		}
	}
	grow(east)
	wantText(t, west.failBack(t, 1), "add partitions at the source, cluster dc2")
	grow(west)
	west.failBack(t, 0, "--prepare")

	east.runMirrors(t, 0, "--pause --mirror dr-failback --wait")
	const resume = "--resume --mirror dr-failback"
	wantText(t, west.failBack(t, 1), resume+" at cluster dc1")
	east.runMirrors(t, 0, resume)
	west.mustProduce(t, "orders", 1, "at west")
	west.failBack(t, 0, "--prepare")

	t.Log("east deletes the topic between steps 3 and 4")
	east.runMirrors(t, 0, "--switchover --mirror dr-failback --wait")
	east.deleteTopic(t, "orders")
	const keep = "--release-sync --force --mirror dr-failback --topics orders"
	wantText(t, west.failBack(t, 2), keep)
	west.runMirrors(t, 0, keep)
	wantText(t, west.failBack(t, 0), "Failback complete")
	if !east.consume(t, "orders", 1).has("at west") {
		t.Error("east lacks a record of the topic that was kept")
	}

	t.Log("a mirror whose topics are gone gets its patterns back")
	west.onMirror(t, 0, "", "--switchover", "--wait")
	west.deleteTopic(t, "orders")
	east.deleteTopic(t, "orders")
	wantText(t, west.failBack(t, 0), "apply again")
	east.createTopic(t, "orders-new", 1)
	west.awaitSync(t, "dr", "orders-new")
}
