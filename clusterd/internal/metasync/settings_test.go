package metasync

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

func TestPlanFollowsEffectiveSettings(t *testing.T) {
	source := topicSettings{
		"retention.ms":           {Value: "-1"},
		"cleanup.policy":         {Value: "delete"},
		"retention.bytes":        {Value: "-1"},
		"compression.type":       {Value: "zstd"},
		"flush.ms":               {Value: "5", Override: true},
		"min.insync.replicas":    {Value: "3", Override: true},
		"message.format.version": {Value: "2.1", Override: true},
		"remote.storage.enable":  {Value: "true", Override: true},
	}
	brokers := []controller.Layers{{}, {Broker: map[string]string{"log.cleanup.policy": "compact"}}}
	plan := mustParse(t, nil).planSettings(source, map[string]string{"retention.bytes": "9", "min.insync.replicas": "1"}, brokers)
	if !maps.Equal(plan.set, map[string]string{"retention.ms": "-1", "cleanup.policy": "delete", "flush.ms": "5"}) ||
		!slices.Equal(plan.remove, []string{"retention.bytes"}) ||
		!slices.Equal(slices.Sorted(maps.Keys(plan.invalid)), []string{"message.format.version", "remote.storage.enable"}) {
		t.Errorf("plan: %+v", plan)
	}
}

func TestOldKafkaSettingsAreTranslated(t *testing.T) {
	got := kafkaSettings([]kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "message.timestamp.difference.max.ms", Value: new("500")},
		{Name: "retention.bytes", Value: new("-5")},
		{Name: "message.downconversion.enable", Value: new("true")},
	})
	want := topicSettings{"message.timestamp.before.max.ms": {Value: "500"}, "message.timestamp.after.max.ms": {Value: "500"}, "retention.bytes": {Value: "-1"}}
	if !maps.Equal(got, want) {
		t.Errorf("settings: %v", got)
	}
}

func TestCopyRefusesChangesOfFollowedSettings(t *testing.T) {
	topic := &image.Topic{Name: "orders", Config: map[string]string{"retention.ms": "-1"}}
	for _, c := range []struct {
		change  controller.AlterTopic
		refused bool
	}{
		{controller.AlterTopic{Set: map[string]string{"cleanup.policy": "compact"}}, true},
		{controller.AlterTopic{Delete: []string{"retention.ms"}}, true},
		{controller.AlterTopic{Whole: true, Set: map[string]string{"min.insync.replicas": "1"}}, true},
		{controller.AlterTopic{Whole: true, Set: map[string]string{"min.insync.replicas": "1", "retention.ms": "-1"}}, false},
		{controller.AlterTopic{Set: map[string]string{"leader.replication.throttled.replicas": "*"}}, false},
	} {
		if why := mustParse(t, nil).RefuseAlter("dr", topic, c.change); (why != "") != c.refused {
			t.Errorf("%+v: %q", c.change, why)
		}
	}
}

func TestCleanupWaitsForConfirmedSettings(t *testing.T) {
	s, img, id := New(shell.Env{}), image.Empty(), core.PartitionID{Topic: core.TopicID{1}}
	want := func(when string, hw, limit core.Offset) {
		t.Helper()
		if got := s.CleanLimit(img, id, hw); got != limit {
			t.Errorf("%s: limit %d, want %d", when, got, limit)
		}
	}
	want("before the checkpoints are loaded", 10, core.Unknown)
	s.store.values = map[string]checkpoint{}
	want("an ordinary topic", 10, 10)

	img.Mirrors[id.Topic] = image.MirrorTopic{State: image.MirrorMirroring}
	want("a copy whose settings were never read", 10, core.Unknown)
	past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	s.cleanup.confirm(id.Topic, confirmation{readAt: past, expires: future})
	want("records that may be newer than the settings", 10, 0)
	want("without another read", 20, 0)
	s.cleanup.confirm(id.Topic, confirmation{readAt: future, expires: future})
	want("after another read", 30, 10)
	img.SettingsAt++
	want("after the local defaults changed", 30, core.Unknown)
	s.cleanup.confirm(id.Topic, confirmation{readAt: past, expires: past, brokerSettings: img.SettingsAt})
	want("while the source is silent", 30, core.Unknown)

	img.Mirrors[id.Topic] = image.MirrorTopic{State: image.MirrorStopped}
	s.store.values[topicKey(id.Topic)] = checkpoint{Suspended: true}
	want("after a failover", 30, core.Unknown)

	clear(img.Mirrors)
	img.Topics[id.Topic] = &image.Topic{Name: core.OldCopyName("orders", id.Topic)}
	clear(s.store.values)
	want("a kept copy whose mirror was deleted", 30, core.Unknown)
	s.store.values[topicKey(id.Topic)] = checkpoint{CleanupStated: true}
	want("once it has been given a retention", 30, 30)
}

func TestSettingsFromAnEarlierTimeAsACopyAreForgotten(t *testing.T) {
	first, second := core.Incarnation{1}, core.Incarnation{2}
	for name, c := range map[string]struct {
		opened, now core.Incarnation
		phase       mirror.Phase
		want        bool
	}{
		"it is a copy again":         {first, second, mirror.CatchingUp, true},
		"it is stopping again":       {first, second, mirror.Stopping, true},
		"it is still stopping":       {first, first, mirror.Stopping, false},
		"an older release opened it": {core.Incarnation{}, first, mirror.Stopping, false},
	} {
		topic := &mirroredTopic{TopicDescription: mirror.TopicDescription{Phase: c.phase, Incarnation: c.now}}
		if got := (checkpoint{Opened: true, OpenedData: c.opened}).predatesRejoin(topic); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
