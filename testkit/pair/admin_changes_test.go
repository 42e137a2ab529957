package pair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestAcknowledgedAdminChangesSurviveAFailover(t *testing.T) { // V40
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 1)
	east.commitOffset(t, "billing", "orders", 1)
	west.awaitGroupOffset(t, "billing", "orders", 1)
	east.createTopic(t, "orders-old", 1)

	east.deleteTopic(t, "orders-old")
	east.createTopic(t, "orders-new", 1)
	grown, err := east.kadm().UpdatePartitions(t.Context(), 2, "orders-new")
	noError(t, errors.Join(err, grown.Error()))
	east.alterSetting(t, "orders", "retention.ms", "86400001", nil)
	_, err = east.kadm().DeleteGroup(t.Context(), "billing")
	noError(t, err)
	east.Kill()

	west.awaitStopped(t, "dr", "orders")
	west.awaitStopped(t, "dr", "orders-new")
	west.mustProduce(t, "orders-new", 1, "first")
	west.awaitSetting(t, "orders", "retention.ms", "86400001")
	west.wantGroupOffset(t, "billing", "orders", -1)
	west.awaitDeletedCopies(t, 1)
}

func TestFirstOrLowerOffsetSurvivesAFailover(t *testing.T) { // V40
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 2)
	east.commitOffset(t, "billing", "orders", 2)
	east.commitOffset(t, "billing", "orders", 1)
	west.wantGroupOffset(t, "billing", "orders", 1)
	east.commitOffset(t, "shipping", "orders", -1)
	east.commitOffset(t, "shipping", "orders", 0)
	west.wantGroupOffset(t, "shipping", "orders", 0)
	east.mustDeleteRecords(t, "orders", 1)
	east.commitOffset(t, "shipping", "orders", 2) // its offset was out of range
	east.Kill()

	west.awaitStopped(t, "dr", "orders")
	west.wantGroupOffset(t, "billing", "orders", 1)
	west.wantGroupOffset(t, "shipping", "orders", 2)
}

func TestForwardResetSurvivesAFailover(t *testing.T) { // V40
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 9)
	member := east.eagerClient(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	noError(t, member.CommitRecords(soon(t), member.PollRecords(soon(t), 1).Records()...))
	member.Close()
	east.commitOffset(t, "billing", "orders", 9)
	east.commitOffset(t, "shipping", "orders", 1) // it never has members
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 9, LeaderEpoch: -1})
	noError(t, kadm.NewClient(east.eagerClient(t)).CommitAllOffsets(soon(t), "shipping", offsets))
	east.Kill()

	west.awaitStopped(t, "dr", "orders")
	west.wantGroupOffset(t, "billing", "orders", 9)
	west.wantGroupOffset(t, "shipping", "orders", 9)
}

func TestAcknowledgedAdminChangesSurviveAFailoverOfTheFailbackMirror(t *testing.T) { // V40
	testenv.Long(t)
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 4)
	east.createTopic(t, "orders-old", 1)
	east.Kill()
	west.awaitStopped(t, "dr", "orders")
	west.awaitStopped(t, "dr", "orders-old")
	east.Args = withoutWitness(east.Args)
	east.restart(t)
	west.failBack(t, 0, "--prepare")

	west.createTopic(t, "orders-new", 1)
	east.awaitSync(t, "dr-failback", "orders-new")
	west.deleteTopic(t, "orders-old")
	west.mustDeleteRecords(t, "orders", 3)
	west.alterSetting(t, "orders", "retention.ms", "86400001", nil)
	west.Kill()

	east.runMirrors(t, 0, "--failover --mirror dr-failback --wait")
	east.awaitSetting(t, "orders", "retention.ms", "86400001")
	if topics, err := east.kadm().ListTopics(t.Context()); err != nil || topics.Has("orders-old") {
		t.Errorf("the topics after the failover are %v, %v; want orders-old to stay deleted", topics.Names(), err)
	}
	if start := east.LogStart(t, "orders", 0); start != 3 {
		t.Errorf("the log begins at %d after the failover, want 3", start)
	}
}

func TestAcknowledgedDeleteRecordsSurvivesAFailover(t *testing.T) { // V40
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 4)
	west.Kill()
	east.mustDeleteRecords(t, "orders", 1)
	if now, err := east.Admin.AutomaticFailover(t.Context()); err != nil || now.Ready {
		t.Fatalf("the deletion was acknowledged before the standby was released: %+v, %v", now, err)
	}
	west.restart(t)
	awaitReadyPair(t, east, west)
	east.mustDeleteRecords(t, "orders", 3)
	east.Kill()
	west.awaitStopped(t, "dr", "orders")
	if start := west.LogStart(t, "orders", 0); start != 3 {
		t.Errorf("the log begins at %d after the failover, want 3", start)
	}
}

func TestGroupDeletedWhileTheStandbyIsDownStaysDeleted(t *testing.T) { // V41
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 1)
	for _, group := range []string{"billing", "retired"} {
		east.commitOffset(t, group, "orders", 1)
		west.awaitGroupOffset(t, group, "orders", 1)
	}
	west.Kill()
	_, err := east.kadm().DeleteGroup(t.Context(), "retired")
	noError(t, err)
	west.restart(t)
	awaitReadyPair(t, east, west)
	west.wantGroupOffset(t, "retired", "orders", -1)
	west.wantGroupOffset(t, "billing", "orders", 1)
}

func TestAdminChangesWaitForTheStandbyOrARelease(t *testing.T) { // V40
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1)
	east, west := readyPair(t, witness.Endpoints())
	witness.Kill(0)
	west.Kill()
	// The source must remember that its standby confirms changes.
	east.Kill()
	east.restart(t)
	east.createTopic(t, "local", 1) // the mirror does not select it
	east.deleteTopic(t, "local")
	for range 2 { // a retry must not be told that the topic exists
		east.wantUnconfirmed(t, "orders-late", "standby west has not confirmed it")
	}

	noError(t, witness.Restart(0))
	west.restart(t)
	awaitReadyPair(t, east, west)
	west.Kill()
	east.alterSetting(t, "orders", "retention.ms", "86400001", nil)
	east.awaitNotReady(t, "acknowledges records alone")
}

// wantUnconfirmed creates a topic with a short timeout, and expects that to pass.
func (d *datacenter) wantUnconfirmed(t *testing.T, topic, reason string) {
	t.Helper()
	client := kadm.NewClient(d.Client(t))
	client.SetTimeoutMillis(1500)
	created, err := client.CreateTopic(t.Context(), 1, 1, nil, topic)
	if !errors.Is(err, kerr.RequestTimedOut) {
		t.Fatalf("the creation of %s gives %v, want REQUEST_TIMED_OUT", topic, err)
	}
	wantText(t, created.ErrMessage, reason)
}

func TestRetentionAndTheRejoinDoNotWaitAfterAFailover(t *testing.T) { // V42
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1)
	east, west := readyPair(t, witness.Endpoints())
	east.createTopic(t, "orders-gone", 1)
	east.Kill()
	west.awaitStopped(t, "dr", "orders")
	west.awaitStopped(t, "dr", "orders-gone")
	if out := west.mustCLI(t, "--describe", "--mirror", "dr"); strings.Contains(out, "suspended") {
		t.Errorf("cleanup is suspended:\n%s", out)
	}
	west.deleteTopic(t, "orders-gone")
	east.restart(t)
	began := time.Now()
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
	if took := time.Since(began); took >= admin.MaxSettingsWait {
		t.Errorf("the rejoin took %s", took)
	}
}

func TestWriterThatRestartsWithOtherDefaultsIsReadyOnceTheStandbyHasThem(t *testing.T) { // V41
	testenv.Long(t)
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.Kill()
	east.Args = append(east.Args, "--set", "log.retention.ms=-1")
	east.restart(t)
	east.AwaitFailover(t, "ready", func(a admin.AutomaticFailover) bool { return a.Ready })
	east.Kill()
	west.awaitSetting(t, "orders", "retention.ms", "-1")
}

func TestTopicOverTheStandbysLimitHoldsUpNoOther(t *testing.T) { // V43
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1).Endpoints()
	east := startPairSite(t, "east", witness)
	west := start(t, process.Spec{Cluster: "west", Brokers: 1, Args: append(pairFlags(witness), "--set", "lockstep.max.partitions=3")})
	east.createTopic(t, "orders", 1)
	west.pairWith(t, east, 0, "--mirror-config", shortTimeout(t))
	created, err := east.kadm().CreateTopic(t.Context(), 5, 1, nil, "orders-wide")
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("the creation gives %v, want POLICY_VIOLATION", err)
	}
	wantText(t, created.ErrMessage, "lockstep.max.partitions")
	east.wantClosed(t, "orders-wide")
	east.createTopic(t, "orders-small", 1)
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	east.Kill()
	west.produceOnceOpen(t, "orders-small", "first")
	east.restart(t)
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
}

func TestTopicCreatedOnBothSidesOfAnOutageHeals(t *testing.T) {
	testenv.Long(t)
	withWitness(t, 0, func(p *witnessedPair) {
		p.links(t, site.LinkSilent, site.LinkSilent, site.LinkUp)
		p.source.wantUnconfirmed(t, "orders-late", "a failover may undo it")
		p.swap()
		p.source.awaitAck(t)
		p.source.createTopic(t, "orders-late", 1)
		p.source.produceOnceOpen(t, "orders-late", "first")
		p.heal(t)
		p.standby.awaitSync(t, "dr", "orders-late")
		p.standby.sameLogAs(t, p.source.datacenter, "orders-late", 1)
	})
}

// The source dies while the standby is in the middle of copying some of the topics.
func TestSourceDiesWhileTopicsAreCreated(t *testing.T) { // V43
	testenv.Long(t)
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	ctx, cancel := context.WithCancel(t.Context())
	var creators sync.WaitGroup
	acknowledged := make(chan string, 100)
	for creator := range 4 {
		client := kadm.NewClient(east.Client(t))
		creators.Go(func() {
			for i := 0; i < 25 && ctx.Err() == nil; i++ {
				name := fmt.Sprintf("orders-%d-%d", creator, i)
				if _, err := client.CreateTopic(ctx, 1, 1, nil, name); err == nil {
					acknowledged <- name
				}
			}
		})
	}
	names := []string{site.Await(t, "a topic is created", acknowledged), site.Await(t, "another is", acknowledged)}
	east.Kill()
	cancel()
	creators.Wait()
	for close(acknowledged); len(acknowledged) > 0; {
		names = append(names, <-acknowledged)
	}
	for _, name := range names {
		west.produceOnceOpen(t, name, "first")
	}
	east.restart(t)
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
}

func TestPairWithoutTopicsStaysReady(t *testing.T) { // V44
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1).Endpoints()
	startSite := func(cluster string) *datacenter {
		return start(t, process.Spec{Cluster: cluster, Brokers: 1,
			Args: slices.Concat(pairFlags(witness), site.ServiceFlags(), []string{"--kafka-listen", fmt.Sprintf("APPS://127.0.0.1:%d", site.Ports(t, 1))})})
	}
	east, west := startSite("east"), startSite("west")
	east.createTopic(t, "orders", 1)
	west.pairWith(t, east, 0, "--mirror-config", shortTimeout(t))
	east.deleteTopic(t, "orders")
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	east.Kill()
	west.AwaitServiceListener(t, true)
	west.createTopic(t, "orders", 1)
	west.produceOnceOpen(t, "orders", "first")
	east.restart(t)
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
	east.awaitSync(t, "dr", "orders")
	east.AwaitServiceListener(t, false)
}

func TestSwitchoverOfAPairWithoutTopicsMovesTheClients(t *testing.T) { // V44
	writer, standby := pairedSites(t, true)
	writer.deleteTopic(t, "orders")
	for range 2 { // only the first standby keeps a copy of the deleted topic
		site.AwaitPairReady(t, writer.Datacenter, standby.Datacenter)
		writer.onMirror(t, 1, "would make it a standby too", "--start", "--topics", "orders.*")
		standby.onMirror(t, 0, "had to move", "--switchover", "--wait")
		awaitServing(t, standby, writer)
		writer, standby = standby, writer
	}
	writer.createTopic(t, "orders", 1)
	awaitHealed(t, writer, standby)
}

func TestFailbackOfAPairWithoutTopicsKeepsTheChangesOfTheOutage(t *testing.T) { // V44
	for _, name := range []string{"restarted", "wiped", "restored"} {
		t.Run(name, func(t *testing.T) {
			east, west := pairedSites(t, true)
			backup := east.backUp(t)
			returns := map[string]func(*testing.T){"restarted": east.restart, "wiped": east.wipe, "restored": func(t *testing.T) { east.restore(t, backup) }}
			awaitHealed(t, east, west)
			east.deleteTopic(t, "orders")
			site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
			loseWriter(t, true, east, west)
			west.allowWriters(t, "User:new")
			returns[name](t)
			west.onMirror(t, 0, "Failback complete", "--failback", "--timeout", "30s")
			if got := east.accessRules(t); got != "User:new" {
				t.Errorf("east takes the writes with the ACLs %q", got)
			}
			east.createTopic(t, "orders", 1)
			awaitHealed(t, east, west)
		})
	}
}

func TestPairWithoutTopicsReplacesAWipedWriter(t *testing.T) { // V21, V44
	east, west := pairedSites(t, true)
	east.deleteTopic(t, "orders")
	east.allowWriters(t, "User:new")
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	east.wipe(t)
	awaitServing(t, west, east)
	if got := west.accessRules(t); got != "User:new" {
		t.Errorf("west takes the writes with the ACLs %q", got)
	}
}

func TestStoppedTopicDoesNotBringTheClientsBackToAStandby(t *testing.T) { // V44
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders-old", 1)
	west.awaitSync(t, "dr", "orders-old")
	west.runMirrors(t, 0, "--stop --mirror dr --topics orders-old --wait")
	west.deleteTopic(t, "orders-old")
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.awaitSync(t, "dr", "orders")

	west.deleteTopic(t, "orders")
	east.awaitStatus(t, "its writable topics were stopped or excluded")
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
	awaitServing(t, west, east)
}
