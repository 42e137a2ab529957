package pair

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/clusterd/process"
)

func TestOffsetThatIsBrieflyAheadOfTheCopyIsNotSkipped(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("dc1"), singleBroker("dc2"), 1)
	// Each commit is one record ahead, as it is for a busy group whose offsets overtake the records.
	for end := int64(1); end <= 5; end++ {
		east.commitOffset(t, "billing", "orders", end+1)
		east.appendRecords(t, "orders", 1)
		west.awaitGroupOffset(t, "billing", "orders", end)
		report, err := west.admin.DescribeMetadata(t.Context(), "dr", false)
		noError(t, err)
		for _, task := range report.Tasks {
			if task.SkippedCount > 0 {
				t.Fatalf("with %d records: %+v", end, task)
			}
		}
	}
	west.awaitMetadata(t, "billing the source's offset is beyond the end of the copy")
}

func pairForGroups(t *testing.T) (east, west *datacenter) {
	t.Helper()
	return mirroredPair(t, process.Spec{Cluster: "east", Brokers: 1, Args: noRebalanceDelay}, process.Spec{Cluster: "west", Brokers: 1, Args: noRebalanceDelay}, 3)
}

// joinAsStaticMember does what a classic consumer does at a new coordinator: it tries its member id, and drops it only
// if that is unknown.
func (d *datacenter) joinAsStaticMember(t *testing.T, memberID string) string {
	t.Helper()
	client, instance := d.eagerClient(t), new("shipping-0")
	defer client.Close()
	join := kmsg.JoinGroupRequest{Group: "shipping", MemberID: memberID, InstanceID: instance, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"orders"}}).AppendTo(nil)}}}
	joined, err := join.RequestWith(soon(t), client)
	noError(t, err)
	if memberID != "" && joined.ErrorCode == kerr.UnknownMemberID.Code {
		return d.joinAsStaticMember(t, "")
	}
	noError(t, kerr.ErrorForCode(joined.ErrorCode))
	sync := kmsg.SyncGroupRequest{Group: join.Group, MemberID: joined.MemberID, InstanceID: instance, Generation: joined.Generation,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	synced, err := sync.RequestWith(soon(t), client)
	noError(t, err)
	noError(t, kerr.ErrorForCode(synced.ErrorCode))
	return joined.MemberID
}

func TestStaticMemberFollowsAFailoverAndAQuickFailback(t *testing.T) {
	t.Parallel()
	east, west := pairForGroups(t)
	west.joinAsStaticMember(t, "") // an earlier run, which read the copy
	id := east.joinAsStaticMember(t, "")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	id = west.joinAsStaticMember(t, id)
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	east.joinAsStaticMember(t, id)
}

func TestFormerWriterCopiesTheOffsetsOfATopicThatWasCreatedAgain(t *testing.T) { // X19
	t.Parallel()
	east, west := pairForGroups(t)
	east.joinAsStaticMember(t, "") // its session outlasts the test
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.deleteTopic(t, "orders")
	west.deleteTopic(t, "orders")
	west.createTopic(t, "orders", 1)
	west.appendRecords(t, "orders", 2)
	east.protect(t, "back", west, "orders")
	west.commitOffset(t, "shipping", "orders", 2)
	east.awaitGroupOffset(t, "shipping", "orders", 2)
}

func TestCopierThatRestartsWithTheFormerWriterRepeatsNothing(t *testing.T) {
	t.Parallel()
	east, west := pairForGroups(t)
	east.createTopic(t, "copies", 3)
	west.runMirrors(t, 0, "--start --mirror dr --topics copies --sync --wait")
	first, second, third := numbered("first", 9), numbered("second", 9), numbered("third", 9)
	copyAt := func(d *datacenter, values []string) {
		spread(t, d.manualClient(t), "orders", values)
		app := d.startCopier(t, "")
		defer app.Close()
		app.copyUntil(t, values)
		noError(t, app.commit(soon(t)))
	}
	copyAt(east, first)
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	copyAt(west, second)

	east.restart(t)
	for _, topics := range [][]kmsg.OffsetFetchRequestTopic{{{Topic: "orders", Partitions: []int32{0}}}, nil} {
		eventually(t, "east withholds its stale offset", func() (string, bool) {
			request := kmsg.OffsetFetchRequest{Group: "copier", RequireStable: true, Topics: topics}
			fetched, err := request.RequestWith(soon(t), east.admin.Kafka)
			if err == nil && len(fetched.Topics) == 1 {
				err = kerr.ErrorForCode(fetched.Topics[0].Partitions[0].ErrorCode)
			}
			return fmt.Sprint(fetched, err), errors.Is(err, kerr.UnstableOffsetCommit)
		})
	}
	app := east.startCopier(t, "")
	west.runMirrors(t, 0, "--failback --mirror dr")
	spread(t, east.manualClient(t), "orders", third)
	eventually(t, "the copier commits", func() (string, bool) { // it aborts once if it hears of its removal while it copies
		app.copyUntil(t, third)
		err := app.commit(soon(t))
		return fmt.Sprint(err), err == nil
	})
	east.wantCommitted(t, "copies", slices.Concat(first, second, third))
}

func TestGroupThatReadADeletedTopicCanBeDeleted(t *testing.T) {
	t.Parallel()
	east, west := copierPair(t, "orders,copies")
	for _, topic := range []string{"orders", "copies"} {
		east.commitOffset(t, "billing", topic, 0)
		west.awaitGroupOffset(t, "billing", topic, 0)
	}
	east.deleteTopic(t, "copies")
	west.awaitDeletedCopies(t, 1)
	_, err := east.kadm().DeleteGroup(soon(t), "billing")
	noError(t, err)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	groups, err := west.kadm().ListGroups(soon(t))
	if noError(t, err); len(groups) > 0 {
		t.Errorf("west has the groups %v", groups.Groups())
	}
}

func TestSettingThatTheNewWriterMayHaveMissedIsNotAcknowledged(t *testing.T) { // X27
	t.Parallel()
	east, west := pairForGroups(t)
	east.commitOffset(t, "billing", "orders", 0)
	west.awaitGroupOffset(t, "billing", "orders", 0)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.alterSetting(t, "orders", "retention.ms", "5000", kerr.RequestTimedOut)
}

func TestTopicIsNotDeletedOrGrownDuringItsHandOver(t *testing.T) { // X27
	t.Parallel()
	east, west := pairForGroups(t)
	east.commitOffset(t, "billing", "orders", 0)
	west.awaitGroupOffset(t, "billing", "orders", 0)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	client := east.eagerClient(t)
	defer client.Close()
	deleted, err := (&kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}}).RequestWith(soon(t), client.SeedBrokers()[0])
	if noError(t, err); deleted.Topics[0].ErrorCode != kerr.NotController.Code {
		t.Fatalf("the deletion got %+v", deleted.Topics[0])
	}
	grown, err := (&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 9}}}).RequestWith(soon(t), client.SeedBrokers()[0])
	if noError(t, err); grown.Topics[0].ErrorCode != kerr.NotController.Code {
		t.Fatalf("the new partitions got %+v", grown.Topics[0])
	}
	east.deleteTopic(t, "orders") // it retries
}

func TestGroupDeletedWhileASyncMirrorIsDownStaysDeleted(t *testing.T) { // X20
	t.Parallel()
	east, west := pairForGroups(t)
	for _, group := range []string{"billing", "retired"} {
		east.commitOffset(t, group, "orders", 0)
		west.awaitGroupOffset(t, group, "orders", 0)
	}
	west.Kill()
	_, err := east.kadm().DeleteGroup(soon(t), "retired")
	noError(t, err)
	west.restart(t)
	west.awaitGroupOffset(t, "retired", "orders", -1)
	west.wantGroupOffset(t, "billing", "orders", 0)
}

func TestGroupDeletedWhileAnAsyncMirrorIsDownStaysDeleted(t *testing.T) { // X20
	t.Parallel()
	east, west := pairForGroups(t)
	west.runMirrors(t, 0, "--alter --mirror dr --topics orders --async --wait")
	for _, group := range []string{"billing", "retired"} {
		east.commitOffset(t, group, "orders", 0)
		west.awaitGroupOffset(t, group, "orders", 0)
	}
	west.Kill()
	_, err := east.kadm().DeleteGroup(soon(t), "retired")
	noError(t, err)
	east.Kill() // its change feed forgets the deletion
	east.restart(t)
	west.restart(t)
	west.awaitGroupOffset(t, "retired", "orders", -1)
	west.wantGroupOffset(t, "billing", "orders", 0)
}

func TestGroupDeletedWhileItsTopicIsPausedStaysDeleted(t *testing.T) { // X20
	t.Parallel()
	east, west := pairForGroups(t)
	east.createTopic(t, "refunds", 1)
	west.runMirrors(t, 0, "--start --mirror dr --topics refunds --sync --wait")
	for _, topic := range []string{"orders", "refunds"} {
		east.commitOffset(t, "retired", topic, 0)
		west.awaitGroupOffset(t, "retired", topic, 0)
	}
	west.runMirrors(t, 0, "--alter --mirror dr --topics refunds --async --wait")
	west.runMirrors(t, 0, "--pause --mirror dr --topics refunds --wait")
	_, err := east.kadm().DeleteGroup(soon(t), "retired")
	noError(t, err)
	west.awaitGroupOffset(t, "retired", "orders", -1)
	west.runMirrors(t, 0, "--resume --mirror dr --topics refunds --wait")
	west.awaitGroupOffset(t, "retired", "refunds", -1)
}

func TestGroupDeletedAtTheActingWriterStaysDeleted(t *testing.T) {
	t.Parallel()
	east, west := pairForGroups(t)
	east.commitOffset(t, "billing", "orders", 0)
	west.awaitGroupOffset(t, "billing", "orders", 0)
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	_, err := west.kadm().DeleteGroup(soon(t), "billing")
	noError(t, err)
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	east.wantGroupOffset(t, "billing", "orders", -1)
}
