package suites

import "strings"

// Reason says why tests of a suite do not pass.
type Reason struct {
	Suite string
	Test  string // its name; one that ends in * is a prefix; a test's parts are meant with it
	Why   string
	// NotApplicable: the cluster is not what is at fault; what the test needs is not there, or is of another product.
	NotApplicable bool
}

const (
	// noOffsetsTopic: to show it would be to show a topic that cannot be read, or reads as empty.
	noOffsetsTopic = "needs the internal topic __consumer_offsets, which clusterd does not have"
	docker         = "stops a broker with docker compose"
)

var reasons = []Reason{
	{Suite: "kgo", Test: "TestConsumeRegex", Why: noOffsetsTopic, NotApplicable: true},
	{Suite: "kgo", Test: "Test848RegexBrokerResolves", Why: noOffsetsTopic, NotApplicable: true},

	{Suite: "kafka-go", Test: "TestConn/test_delete_topics*", Why: "requests metadata for the deleted topic with auto-creation on, which creates it again; Kafka shows it one response later, or still from before the deletion"},

	{Suite: "sarama", Test: "TestFuncAdminListConsumerGroupOffsets", Why: docker, NotApplicable: true},
	{Suite: "sarama", Test: "TestFuncIdempotentBufferedSequence", Why: "reads a broker's log with docker compose", NotApplicable: true},
	{Suite: "sarama", Test: "TestFuncTxnProduceWithBrokerFailure", Why: docker, NotApplicable: true},

	{Suite: "librdkafka", Test: "0052_msg_timestamps", Why: "uses the Produce versions of Kafka 0.8 and 0.9, which Kafka 4 removed (KIP-896)", NotApplicable: true},
	{Suite: "librdkafka", Test: "0077_compaction", Why: "creates a topic with segment.bytes=10000, which kafka-topics.sh of Kafka 4 refuses", NotApplicable: true},
	{Suite: "librdkafka", Test: "0081_admin", Why: "sets a broker setting on a missing topic and expects UNKNOWN_TOPIC_OR_PARTITION, but an invalid setting is reported first"},
	{Suite: "librdkafka", Test: "0092_mixed_msgver", Why: "sets message.format.version of a topic, which Kafka 4 removed (KIP-724)", NotApplicable: true},
	{Suite: "librdkafka-noautocreate", Test: "0107_topic_recreate", Why: "hangs while closing a client whose assigned partitions no longer exist; on Kafka it ends earlier because the new topic is not visible yet, and hangs in the same place if it waits for the topic", NotApplicable: true},
}

// reasonOf is the first that names the test; its Why is "" where there is none.
func reasonOf(suite, test string) Reason {
	for _, r := range reasons {
		prefix, open := strings.CutSuffix(r.Test, "*")
		if r.Suite == suite && (test == r.Test || open && strings.HasPrefix(test, prefix) || strings.HasPrefix(test, r.Test+"/")) {
			return r
		}
	}
	return Reason{}
}
