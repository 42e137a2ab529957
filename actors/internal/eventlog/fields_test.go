package eventlog

import (
	"log/slog"
	"strings"
	"testing"
	"unicode/utf8"

	"lockstep/actors/core"
)

type loggedPartition struct {
	Index int32
	ISR   []core.ReplicaID
	Text  string
}

type loggedSetting struct{ Key, Value string }

type loggedEvent struct {
	Topic       *core.TopicID
	ProducerIDs []int64
	ACLName     string
	Level       string
	Partitions  []loggedPartition
	Config      []loggedSetting
	Overrides   map[string]string
	Salt        core.Secret
	Assignment  []byte
	Text        string
	private     string
}

func loggedFields(t *testing.T, event loggedEvent) string {
	t.Helper()
	var out strings.Builder
	slog.New(slog.NewTextHandler(&out, nil)).LogAttrs(t.Context(), slog.LevelInfo, "event", Fields(&event)...)
	_, fields, _ := strings.Cut(out.String(), "msg=event")
	return strings.TrimSpace(strings.Replace(fields, ` salt="0 hidden bytes"`, "", 1))
}

func TestEventsAreLoggedAsFields(t *testing.T) {
	for _, tc := range []struct {
		name  string
		event loggedEvent
		want  string
	}{
		{"empty and private fields", loggedEvent{private: "x"}, ""},
		{"topic id", loggedEvent{Topic: &core.TopicID{1}}, "topic=AQAAAAAAAAAAAAAAAAAAAA"},
		{"initialisms", loggedEvent{ProducerIDs: []int64{7, 8}, ACLName: "a"}, "producer_ids=7,8 acl_name=a"},
		{"reserved key", loggedEvent{Level: "3"}, "event.level=3"},
		{"nested", loggedEvent{Partitions: []loggedPartition{{ISR: []core.ReplicaID{1, 2}}}}, "partitions.0.index=0 partitions.0.isr=1,2"},
		{"long list", loggedEvent{Partitions: make([]loggedPartition, 3000)}, "partitions.count=3000"},
		{"settings", loggedEvent{Config: []loggedSetting{{"retention.ms", "5"}, {"a", ""}}}, `config.retention.ms=5 config.a=""`},
		{"line breaks", loggedEvent{Config: []loggedSetting{{"a\nb", "c\nd"}}}, `"config.a\nb"="c\nd"`},
		{"raw bytes", loggedEvent{Assignment: []byte("abc")}, "assignment.bytes=3"},
		{"secret type", loggedEvent{Salt: core.Secret("hunter2")}, `salt="7 hidden bytes"`},
		{"secret setting", loggedEvent{Config: []loggedSetting{{"sasl.jaas.config", "hunter2"}}}, "config.sasl.jaas.config=[hidden]"},
		{"secret in a map", loggedEvent{Overrides: map[string]string{"ssl.key.password": "hunter2", "a": "b"}},
			"overrides.a=b overrides.ssl.key.password=[hidden]"},
		{"secret in a URL", loggedEvent{Text: "nats://dr:hunter2@127.0.0.1:4222"}, "text=nats://[hidden]@127.0.0.1:4222"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := loggedFields(t, tc.event); got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

func TestLargeEventKeepsItsLastFieldInABoundedLine(t *testing.T) {
	event := loggedEvent{Text: "reason"}
	for range maxLoggedItems {
		event.Partitions = append(event.Partitions, loggedPartition{Text: strings.Repeat("x", 1<<16)})
	}
	got := loggedFields(t, event)
	if len(got) > lineBudget+maxValueBytes || !strings.HasSuffix(got, "partitions.omitted=6 text=reason") {
		t.Errorf("line of %d bytes: %.4000s", len(got), got)
	}
}

func TestClippedValueIsValidUTF8(t *testing.T) {
	for _, unit := range []string{"\U0001f525", "\x80"} {
		for shift := range 4 {
			got := clip(strings.Repeat("x", shift) + strings.Repeat(unit, 2*maxValueBytes))
			if !utf8.ValidString(got) || len(got) > maxValueBytes+40 || !strings.HasSuffix(got, "bytes)") {
				t.Errorf("%q shifted by %d: %q", unit, shift, got)
			}
		}
	}
}
