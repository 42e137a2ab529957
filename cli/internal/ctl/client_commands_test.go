package ctl

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/inside"
	"lockstep/testkit/testenv"
)

// clientSession runs clusterctl against one in-process cluster.
type clientSession struct {
	*testing.T
	site *datacenter.Datacenter
}

func (s clientSession) run(wantCode int, command, wantText string) string {
	s.Helper()
	var out strings.Builder
	code := run(strings.Fields("clusterctl "+command+" --bootstrap-server "+s.site.Bootstrap()[0]), &out, &out)
	if code != wantCode || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), wantText) {
		s.Fatalf("%s: exit %d, want %d and %q:\n%s", command, code, wantCode, wantText, &out)
	}
	return out.String()
}

func (s clientSession) consume(arguments, want string) {
	s.Helper()
	if got := s.run(0, "consume "+arguments, ""); got != want {
		s.Fatalf("consume %s printed %q, want %q", arguments, got, want)
	}
}

func (s clientSession) producer(topic, separator string) *produceCommand {
	return &produceCommand{topicArgument{topic}, clientFlags{BootstrapServer: s.site.Bootstrap()[0], Timeout: time.Minute}, separator}
}

func (s clientSession) fill(topic, separator, lines string) {
	s.Helper()
	s.run(0, "topics create "+topic, "Created topic "+topic)
	testenv.Must(s, s.producer(topic, separator).produce(strings.NewReader(lines), io.Discard))
}

func (s clientSession) client(opts ...kgo.Opt) *kgo.Client {
	return s.site.Client(s, opts...)
}

func TestClientCommands(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	site := inside.Start(t, "east", 1, map[string]string{"group.initial.rebalance.delay.ms": "0"}).Datacenter
	clientSession{t, site}.run(0, "groups --json", "[]")
	for name, test := range map[string]func(clientSession){
		"topic life cycle":   clientSession.topicLifeCycle,
		"round trip":         clientSession.roundTrip,
		"group resumes":      clientSession.groupResumes,
		"live members":       clientSession.liveMembers,
		"transaction marker": clientSession.endsAtTransactionMarker,
		"bad input":          clientSession.badInput,
		"destination down":   clientSession.destinationDown,
	} {
		t.Run(name, func(t *testing.T) { test(clientSession{t, site}) })
	}
}

func (s clientSession) topicLifeCycle() {
	s.run(0, "topics create life --partitions 2 --config cleanup.policy=compact,delete --json", `"result": "created"`)
	s.run(1, "topics create life", "TOPIC_ALREADY_EXISTS")
	s.run(0, "topics describe life", "cleanup.policy=compact,delete")
	s.run(0, "topics alter life --partitions 3", "Altered")
	s.run(1, "topics alter life --partitions 1", "INVALID_PARTITIONS")
	s.run(0, "topics", "life 3 1")
	s.run(0, "topics alter life --config retention.ms=-1 --delete-config cleanup.policy", "Altered")
	s.run(0, "topics describe life --json", `"configs": { "retention.ms": "-1" }`)
	s.run(0, "topics describe life --all", "cleanup.policy=delete")
	s.run(1, "topics alter life --config retention.ms=soon", "soon")
	s.run(1, "topics alter life", "nothing to alter")
	s.consume("life --to-end", "")
	s.run(0, "topics delete life", "Deleted")
	s.run(1, "topics describe life", "does not exist")
}

func (s clientSession) roundTrip() {
	s.fill("trip", ":", "a:1:2\r\nb:\nc:\xff")
	s.consume("trip --to-end --key-separator :", "a:1:2\nb:\nc:\xff\n")
	s.run(0, "consume trip --to-end --json", `"key":"b","value":"","encoding":"utf-8"`)
	s.run(0, "consume trip --to-end --json", `"key":"Yw==","value":"/w==","encoding":"base64"`)
}

func (s clientSession) groupResumes() {
	s.fill("orders", "", "1\n2\n3\n")
	s.consume("orders --group billing --from-beginning --max-messages 1", "1\n")
	s.run(0, "groups describe billing", "orders 0 1 3 2")
	s.consume("orders --group billing --to-end", "2\n3\n")
	s.consume("orders --group billing --to-end", "")
	s.run(0, "groups list", "billing Empty 0 0")
}

func (s clientSession) liveMembers() {
	s.fill("live", "", "1\n2\n")
	for protocol, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		member := s.client(append(opts, kgo.ConsumerGroup(protocol), kgo.ConsumeTopics("live"), kgo.DisableAutoCommit())...)
		ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
		testenv.Must(s, member.PollFetches(ctx).Err())
		cancel()
		var got groupLag
		testenv.Must(s, json.Unmarshal([]byte(s.run(0, "groups describe --json "+protocol, "")), &got))
		id, _ := member.GroupMetadata()
		if want := (partitionLag{"live", 0, -1, 2, 2, id, false}); got.Members != 1 || len(got.Partitions) != 1 || got.Partitions[0] != want {
			s.Errorf("%s group: %+v, want one member with %+v", protocol, got, want)
		}
	}
}

func (s clientSession) endsAtTransactionMarker() {
	s.fill("txn", "", "kept\n")
	client := s.client(kgo.TransactionalID("txn"), kgo.DefaultProduceTopic("txn"))
	testenv.Must(s, client.BeginTransaction())
	testenv.Must(s, client.ProduceSync(s.Context(), kgo.StringRecord("aborted")).FirstErr())
	s.consume("txn --to-end --read-committed", "kept\n")
	testenv.Must(s, client.EndTransaction(s.Context(), kgo.TryAbort))
	s.consume("txn --to-end --read-committed", "kept\n")
	s.consume("txn --to-end", "kept\naborted\n")
}

func (s clientSession) badInput() {
	s.fill("bad", "", "")
	for input, want := range map[string]string{
		"k:v\nno key\nk:w\n":                        "(1 acknowledged): line 2 has no key separator",
		"k:v\n" + strings.Repeat("x", maxLineBytes): "(1 acknowledged): line 2 reaches the limit",
	} {
		testenv.ErrorContains(s, s.producer("bad", ":").produce(strings.NewReader(input), io.Discard), want)
	}
	s.consume("bad --to-end", "v\nv\n")
	s.run(1, "produce missing", `topic "missing" does not exist`)
	s.run(1, "consume missing", `topic "missing" does not exist`)
	s.run(1, "groups describe missing", `group "missing" does not exist`)
	s.run(1, "topics --timeout 0s", "--timeout 0s is too short")
	file := filepath.Join(s.TempDir(), "client.properties")
	testenv.Must(s, os.WriteFile(file, []byte("security.protocol=TELNET\n"), 0o600))
	s.run(1, "topics --command-config "+file, "security.protocol")
}

func (s clientSession) destinationDown() {
	s.fill("gated", "", "")
	_, err := s.site.Admin.RegisterSyncTopics(s.Context(), "dr", []string{"gated"}, admin.RegisterOptions{})
	testenv.Must(s, err)
	command := s.producer("gated", "")
	command.Timeout = 2 * time.Second
	err = command.produce(strings.NewReader("1\n"), io.Discard)
	s.Log(err)
	testenv.ErrorContains(s, err, "(0 acknowledged): line 1 was not acknowledged")
}

func TestOfflinePartitionMakesGroupLagUnknown(t *testing.T) {
	var g groupLag
	g.add(partitionLag{CommittedOffset: 5, EndOffset: -1}, -1)
	g.add(partitionLag{CommittedOffset: 5, EndOffset: 20}, 12)
	if g.Lag != -1 || g.Partitions[0].Lag != -1 || g.Partitions[1].Lag != 8 {
		t.Errorf("got %+v, want an unknown total and partition lags -1 and 8", g)
	}
}

func TestUnreadPartitionHasNoLag(t *testing.T) {
	var g groupLag
	g.add(partitionLag{CommittedOffset: -1, EndOffset: 20}, 0)
	g.add(partitionLag{CommittedOffset: -1, EndOffset: -1}, -1)
	g.add(partitionLag{CommittedOffset: -1, EndOffset: 7, Member: "m"}, 0)
	if g.Lag != 7 || g.Partitions[0].Lag != 0 || g.Partitions[1].Lag != 0 {
		t.Errorf("got %+v, want lag only in the partition that has a member", g)
	}
}
