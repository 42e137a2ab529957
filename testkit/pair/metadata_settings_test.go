package pair

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/testkit/testenv"
)

var eagerRetention = []string{"--set", "log.retention.check.interval.ms=50"}

// alterSetting deletes the override if value is empty.
func (d *datacenter) alterSetting(t *testing.T, topic, name, value string, want error) {
	t.Helper()
	change := kadm.AlterConfig{Name: name, Value: &value}
	if value == "" {
		change = kadm.AlterConfig{Name: name, Op: kadm.DeleteConfig}
	}
	altered, err := d.kadm().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{change}, topic)
	if err != nil || !errors.Is(altered[0].Err, want) {
		t.Fatalf("%s=%s on %s: %v, %v; want %v", name, value, topic, altered, err, want)
	}
}

func (d *datacenter) awaitSetting(t *testing.T, topic, name, want string) {
	t.Helper()
	eventually(t, name+"="+want, func() (string, bool) {
		described, err := d.kadm().DescribeTopicConfigs(t.Context(), topic)
		if err != nil {
			return err.Error(), false
		}
		for _, c := range described[0].Configs {
			if c.Key == name {
				return c.MaybeValue(), c.MaybeValue() == want
			}
		}
		return fmt.Sprint(described[0].Err), false
	})
}

// appendOldRecord writes a month-old record at offset 0 and a current one behind it.
func (d *datacenter) appendOldRecord(t *testing.T, topic string) {
	t.Helper()
	client := d.eagerClient(t)
	defer client.Close()
	noError(t, client.ProduceSync(soon(t), &kgo.Record{Topic: topic, Timestamp: time.Now().AddDate(0, -1, 0)}).FirstErr())
	d.appendRecords(t, topic, 1)
}

func (d *datacenter) awaitFirstOffset(t *testing.T, topic string, want int64) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s starts at %d", topic, want), func() (string, bool) {
		listed, err := d.kadm().ListStartOffsets(t.Context(), topic)
		o, ok := listed.Lookup(topic, 0)
		return fmt.Sprint(o, err), ok && o.Err == nil && o.Offset == want
	})
}

// awaitRetentionPass proves that retention has run on every broker: new topics are led by each in turn.
func (d *datacenter) awaitRetentionPass(t *testing.T) {
	t.Helper()
	for i := range d.Kafka {
		topic := fmt.Sprint("canary-", i)
		d.createTopic(t, topic, 1)
		d.appendOldRecord(t, topic)
		d.awaitFirstOffset(t, topic, 1)
	}
}

func wantText(t *testing.T, output string, texts ...string) {
	t.Helper()
	testenv.Contains(t, unwrapped(output), texts...)
}

func TestEffectiveSettingsFollowTheSource(t *testing.T) {
	eachSyncMethod(t, func(t *testing.T, sourceArgs []string) {
		const year = "31536000000"
		source := start(t, process.Spec{Cluster: "dc1", Args: slices.Concat(sourceArgs, []string{"--set", "log.retention.hours=8760"})})
		destination := start(t, process.Spec{Cluster: "dc2", Args: eagerRetention})
		source.createTopic(t, "orders", 1)
		source.alterSetting(t, "orders", "compression.type", "zstd", nil)
		source.appendOldRecord(t, "orders")
		destination.createMirror(t, "dr", source, "topic.properties.exclude", `compression\..*, max.message.bytes`, "metadata.refresh.interval.ms", "200")
		destination.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders")
		destination.awaitSetting(t, "orders", "retention.ms", year)
		destination.awaitSetting(t, "orders", "compression.type", "producer")
		source.alterSetting(t, "orders", "retention.ms", "-1", nil)
		destination.awaitSetting(t, "orders", "retention.ms", "-1")
		source.alterSetting(t, "orders", "retention.ms", "", nil)
		destination.awaitSetting(t, "orders", "retention.ms", year)

		destination.alterSetting(t, "orders", "cleanup.policy", "compact", kerr.PolicyViolation)
		destination.alterSetting(t, "orders", "max.message.bytes", "5000", nil)
		wantText(t, destination.mustCLI(t, "--describe"), "topic_settings OK", "orders max.message.bytes 1048588 5000 excluded by")
		wantText(t, destination.mustCLI(t, "--describe", "--json"), `"lastSuccessAgeMs"`, `"orders compression.type"`)

		destination.sameLogAs(t, source, "orders", 1)
		destination.mustCLI(t, "--stop", "--mirror", "dr", "--topics", "orders", "--wait")
		source.Kill()
		destination.Kill()
		destination.restart(t)
		destination.awaitRetentionPass(t)
		destination.awaitFirstOffset(t, "orders", 0)
		if n := destination.metric(t, "kafka_server_mirror_cleanup_suspended_topics"); n != 0 {
			t.Errorf("%v topics are suspended after a stop with a live source", n)
		}
	})
}

func TestFailoverDeletesNothingOnStaleSettings(t *testing.T) {
	t.Parallel()
	source, destination := start(t, process.Spec{Cluster: "dc1", Args: withoutFeed}), start(t, process.Spec{Cluster: "dc2", Args: eagerRetention})
	source.createTopic(t, "orders", 1)
	source.createTopic(t, "unchanged", 1)
	destination.createMirror(t, "dr", source)
	destination.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders,unchanged")
	source.appendOldRecord(t, "orders")
	source.appendOldRecord(t, "unchanged")
	destination.sameLogAs(t, source, "orders", 1)
	destination.sameLogAs(t, source, "unchanged", 1)
	destination.Kill()
	source.alterSetting(t, "orders", "retention.ms", "-1", nil)
	source.Kill()
	destination.restart(t)
	wantText(t, destination.mustCLI(t, "--failover", "--mirror", "dr", "--topics", ".*", "--wait"), "suspended for orders, unchanged", "--confirm-settings")
	destination.Kill()
	destination.restart(t)
	destination.awaitRetentionPass(t)
	destination.awaitFirstOffset(t, "unchanged", 0)

	source.restart(t)
	destination.awaitFirstOffset(t, "unchanged", 1)
	destination.awaitMetadata(t, "orders retention.ms -1 604800000")
	destination.awaitFirstOffset(t, "orders", 0)
	destination.mustCLI(t, "--confirm-settings", "--mirror", "dr")
	destination.awaitFirstOffset(t, "orders", 1)
}

func TestPreviewWorksWhileTheSourceIsDown(t *testing.T) {
	t.Parallel()
	source, destination := mirroredPair(t, process.Spec{Cluster: "dc1"}, process.Spec{Cluster: "dc2"}, 1)
	source.createTopic(t, "payroll", 1)
	source.setPassword(t, "shop", "shop-password")
	source.alterSetting(t, "orders", "min.insync.replicas", "1", nil)
	source.appendRecords(t, "orders", 9)
	producer := source.eagerClient(t, kgo.TransactionalID("checkout"))
	defer producer.Close()
	noError(t, errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()))
	source.commitOffset(t, "billing", "orders", 6)
	destination.awaitGroupOffset(t, "billing", "orders", 6)
	destination.awaitMetadata(t, "payroll", "User:shop", "min.insync.replicas")
	source.Kill()
	destination.Kill()
	destination.restart(t)
	destination.awaitMetadata(t, "FAILING", "billing orders 0 6 -1 0 5")
	out := destination.mustCLI(t, "--failover", "--preview", "--mirror", "dr", "--topics", "orders")
	wantText(t, out, "billing orders 1 0 to 5", "stays open for its producer orders", "orders min.insync.replicas 1 2", "User:shop no listener",
		"payroll not mirrored", "Not known: changes to group_offsets at the source after")
}

func TestFailbackDoesNotConfirmStaleSettings(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "dc1"}, process.Spec{Cluster: "dc2"}, 1)
	west.Kill()
	east.alterSetting(t, "orders", "retention.ms", "-1", nil)
	east.Kill()
	west.restart(t)
	west.mustCLI(t, "--failover", "--mirror", "dr", "--wait")
	east.restart(t)
	east.createMirror(t, "dr", west)
	east.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders", "--sync", "--accept-source", "--wait")
	wantText(t, east.mustCLI(t, "--switchover", "--mirror", "dr", "--wait"), "suspended for orders")
}
