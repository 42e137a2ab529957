package pair

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
)

// smallPair starts two one-broker clusters and mirror dr from the first to the second, without topics.
func smallPair(t *testing.T) (source, destination *datacenter) {
	t.Helper()
	source, destination = start(t, process.Spec{Cluster: "dc1", Brokers: 1}), start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	destination.createMirror(t, "dr", source)
	return source, destination
}

// patternPair is a smallPair whose source has the topics, and whose mirror has a SYNC pattern.
func patternPair(t *testing.T, pattern string, topics ...string) (source, destination *datacenter) {
	t.Helper()
	source, destination = smallPair(t)
	for _, topic := range topics {
		source.createTopic(t, topic, 1)
	}
	destination.onMirror(t, 0, "", "--start", "--topics", pattern, "--sync", "--wait")
	return source, destination
}

// onMirror runs a command on mirror dr and checks its exit code and that its output, unwrapped, contains want.
func (d *datacenter) onMirror(t *testing.T, exit int, want string, args ...string) {
	t.Helper()
	wantExit(t, exit, d.mirrors(append(args, "--mirror", "dr")...), want)
}

// produceOnceOpen retries as a client does while a new topic is closed.
func (d *datacenter) produceOnceOpen(t *testing.T, topic, value string) {
	t.Helper()
	eventually(t, topic+" accepts writes", func() (string, bool) {
		a := d.produce(t, topic, 0, acksAll(patience, value))
		return a.String(), a.err == nil && a.code == perr.None
	})
}

func (d *datacenter) wantClosed(t *testing.T, topic string) {
	t.Helper()
	for _, acks := range []int16{1, -1} {
		eventually(t, topic+" names the mirror that it waits for", func() (string, bool) {
			a := d.produce(t, topic, 0, send{14, acks, time.Second, "too early"})
			if a.err == nil && a.code == perr.None {
				t.Fatalf("%s acknowledged a record with acks=%d", topic, acks)
			}
			return a.String(), strings.Contains(a.text, "--release-sync --mirror dr")
		})
	}
}

func TestLateTopicSurvivesFailoverAndNamesAreFreed(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	destination.onMirror(t, 0, "matches no topic", "--start", "--topics", "orders.*", "--sync", "--wait")
	source.createTopic(t, "orders-late", 2)
	created := time.Now()
	source.produceOnceOpen(t, "orders-late", "first")
	source.Kill()
	t.Logf("first acknowledgement %s after the topic was created", time.Since(created))
	destination.onMirror(t, 0, "", "--failover", "--wait")
	destination.wantRecords(t, "orders-late", "first")
	destination.createTopic(t, "orders-dlq", 1)
	destination.mustProduce(t, "orders-dlq", 0, "local")
	destination.onMirror(t, 0, "Nothing to do", "--switchover")
}

func TestPatternGateSurvivesRestartAndObeysRelease(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	destination.onMirror(t, 0, "", "--start", "--topics", "orders.*", "--exclude", ".*-test", "--sync", "--wait")
	destination.Kill()
	source.createTopic(t, "orders-a", 1)
	source.Kill()
	source.restart(t)
	for _, topic := range []string{"orders-b", "orders-test", "other"} {
		source.createTopic(t, topic, 1)
	}
	source.mustProduce(t, "orders-test", 0, "excluded")
	source.mustProduce(t, "other", 0, "unmatched")
	source.wantClosed(t, "orders-a")
	source.onMirror(t, 0, "orders-b", "--describe", "--sources")
	source.onMirror(t, 0, "orders-a", "--release-sync", "--topics", "orders-a")
	source.produceOnceOpen(t, "orders-a", "released")
	source.wantClosed(t, "orders-b")
	source.onMirror(t, 0, "orders-b", "--release-sync")
	source.createTopic(t, "orders-c", 1)
	source.mustProduce(t, "orders-c", 0, "released")

	destination.restart(t)
	for _, topic := range []string{"orders-a", "orders-b", "orders-c"} {
		destination.awaitSync(t, "dr", topic)
	}
	destination.Kill()
	source.createTopic(t, "orders-d", 1)
	source.wantClosed(t, "orders-d")
}

func TestFailoverNamesTopicThatCouldNotBeMirrored(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	destination.createTopic(t, "taken", 1)
	destination.createTopic(t, "freed", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	source.createTopic(t, "freed", 1)
	source.produceOnceOpen(t, "freed", "unprotected")
	destination.deleteTopic(t, "freed")
	destination.awaitSync(t, "dr", "freed")
	source.createTopic(t, "taken", 1)
	source.produceOnceOpen(t, "taken", "unprotected")
	source.Kill()
	destination.Kill()
	destination.restart(t)
	destination.onMirror(t, 0, `"taken" is not mirrored`, "--describe")
	destination.onMirror(t, 0, `"taken" is not mirrored`, "--failover")
}

func TestNewTopicWaitsWhileItsNameIsCopiedFromAnotherSource(t *testing.T) {
	t.Parallel()
	other, destination := start(t, process.Spec{Cluster: "dc3", Brokers: 1}), start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	for _, topic := range []string{"excluded", "freed"} {
		other.createTopic(t, topic, 1)
	}
	destination.createMirror(t, "other", other)
	wantExit(t, 0, destination.mirrors("--start", "--mirror", "other", "--topics", ".*", "--sync", "--wait"), "")
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1})
	destination.createMirror(t, "dr", source)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	for _, topic := range []string{"excluded", "freed"} {
		source.createTopic(t, topic, 1)
		eventually(t, "the destination names the gap", func() (string, bool) {
			out, _ := clusterctl(t, destination.mirrors("--describe", "--mirror", "dr")...)
			return out, strings.Contains(out, strconv.Quote(topic))
		})
		source.wantClosed(t, topic)
	}
	destination.onMirror(t, 0, "", "--alter", "--exclude", "excluded")
	source.produceOnceOpen(t, "excluded", "unprotected")
	wantExit(t, 0, destination.mirrors("--stop", "--mirror", "other", "--topics", "freed", "--wait"), "")
	destination.deleteTopic(t, "freed")
	destination.awaitSync(t, "dr", "freed")
	source.produceOnceOpen(t, "freed", "first")
	destination.awaitCommitted(t, "freed", "first")
}

func TestTwoSitesProtectEachOtherWithOnePattern(t *testing.T) {
	t.Parallel()
	a, b := smallPair(t)
	a.createMirror(t, "dr", b)
	a.createTopic(t, "t", 1)
	b.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	a.onMirror(t, 1, "loop", "--start", "--topics", "t")
	a.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	a.mustProduce(t, "t", 0, "still writable")
	a.deleteTopic(t, "t")
	for topic, sites := range map[string][2]*datacenter{"from-a": {a, b}, "from-b": {b, a}} {
		sites[0].createTopic(t, topic, 1)
		sites[0].produceOnceOpen(t, topic, "first")
		sites[1].awaitCommitted(t, topic, "first")
	}
	if now, err := a.describe(t.Context(), "dr", "t"); err == nil {
		t.Fatalf("the deleted topic came back from its own copy: %s", sight(now))
	}
	a.Kill()
	b.onMirror(t, 0, "run --release-sync --mirror dr here", "--failover", "--wait")
}

func TestStoppedAndExcludedTopicsAreNotRediscovered(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	for _, topic := range []string{"orders-a", "orders-b", "payments"} {
		source.createTopic(t, topic, 1)
	}
	destination.onMirror(t, 0, "Started 3", "--start", "--topics", "orders.*, payments", "--sync", "--wait")
	destination.onMirror(t, 0, "", "--start", "--topics", "logs.*")
	destination.onMirror(t, 0, `"typo" matches no topic`, "--stop", "--topics", "orders-a,typo", "--wait")
	destination.onMirror(t, 0, "[orders-b]", "--alter", "--exclude", "orders-b.*", "--wait")
	destination.deleteTopic(t, "orders-a")
	for _, topic := range []string{"orders-b2", "orders-c", "logs"} {
		source.createTopic(t, topic, 1)
	}
	destination.awaitSync(t, "dr", "orders-c")
	destination.awaitTopic(t, "dr", "logs", "ASYNC", func(now described) bool { return now.Phase == "ASYNC" })
	destination.onMirror(t, 0, "Started 1", "--start", "--topics", "logs")
	source.mustProduce(t, "orders-b2", 0, "not gated")
	destination.createTopic(t, "orders-a", 1)
	destination.createTopic(t, "orders-b2", 1)
	destination.onMirror(t, 0, "", "--switchover", "--topics", "orders.*", "--wait")
	destination.createTopic(t, "orders-d", 1)
}
