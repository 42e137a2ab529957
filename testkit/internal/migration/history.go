package migration

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/testkit/datacenter"
)

const formatSetting = "message.format.version"

// writeHistory creates the kinds of log that a long-lived Kafka cluster holds.
func (m *migration) writeHistory() {
	m.writeTransactions("payments")
	m.writeGaps("once-compacted", map[string]*string{})
	if _, writesOldFormats := zooKeeperReleases[m.result.Kafka]; !writesOldFormats {
		return
	}
	for topic, format := range map[string]string{"format-v0": "0.9.0", "format-v1": "0.10.2", "format-upgraded": "0.10.2"} {
		m.createTopic(topic, 1, map[string]*string{formatSetting: &format})
		m.writeEachCodec(topic)
	}
	m.writeGaps("once-compacted-v1", map[string]*string{formatSetting: new("0.10.2")})
	m.replaceSettings("format-upgraded", nil)
}

// extendHistory appends to every topic but the live one.
func (m *migration) extendHistory() {
	for _, topic := range m.topics {
		if topic != liveTopic {
			m.writeEachCodec(topic)
		}
	}
}

func (m *migration) createTopic(topic string, partitions int32, settings map[string]*string) {
	_, err := m.admin.CreateTopic(m.ctx, partitions, 1, settings, topic)
	m.must("create "+topic, err)
	m.topics = append(m.topics, topic)
}

func (m *migration) replaceSettings(topic string, settings []kadm.AlterConfig) {
	responses, err := m.admin.AlterTopicConfigsState(m.ctx, settings, topic)
	m.must("alter "+topic, err)
	m.must("alter "+topic, responses[0].Err)
}

// writeBatch writes ten compressible records over seven keys. The last one is a tombstone.
func (m *migration) writeBatch(client *kgo.Client, topic string) {
	records := make([]*kgo.Record, 10)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: fmt.Append(nil, "key-", i%7), Value: fmt.Appendf(nil, "%064d", i)}
	}
	records[len(records)-1].Value = nil
	m.must("produce to "+topic, client.ProduceSync(m.ctx, records...).FirstErr())
}

func (m *migration) writeEachCodec(topic string) {
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()} {
		client := m.client(m.kafka, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec))
		m.writeBatch(client, topic)
		client.Close()
	}
}

func (m *migration) writeTransactions(topic string) {
	m.createTopic(topic, 1, nil)
	client := m.client(m.kafka, kgo.TransactionalID(topic))
	for _, decision := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		m.must("begin a transaction", client.BeginTransaction())
		m.writeBatch(client, topic)
		m.must("end a transaction", client.EndTransaction(m.ctx, decision))
	}
}

// writeGaps leaves a topic that has offset gaps although its cleanup.policy is delete.
func (m *migration) writeGaps(topic string, settings map[string]*string) {
	var final []kadm.AlterConfig
	for name, value := range settings {
		final = append(final, kadm.AlterConfig{Name: name, Value: value})
	}
	settings["cleanup.policy"], settings["segment.ms"], settings["min.cleanable.dirty.ratio"] = new("compact"), new("100"), new("0")
	m.createTopic(topic, 1, settings)
	datacenter.Eventually(m.job, "Kafka to compact "+topic, func() (string, bool) {
		m.writeEachCodec(topic)
		records := m.readCommitted(m.kafka, topic)
		_, firstBatchRemains := records[position{offset: 8}]
		return fmt.Sprint(len(records), " records"), !firstBatchRemains
	})
	m.replaceSettings(topic, final)
}
