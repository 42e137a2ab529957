package migration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (m *migration) client(bootstrap string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(bootstrap), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond))...)
	m.must("create a client", err)
	m.job.Cleanup(client.Close)
	return client
}

func orderValue(n int) string { return fmt.Sprint("order-", n) }

// startProducer writes numbered records to the live topic. result.Produced belongs to it until stop returns.
func (m *migration) startProducer(bootstrap string) (stop func()) {
	client := m.client(bootstrap, kgo.DefaultProduceTopic(liveTopic))
	running, cancel := context.WithCancel(m.ctx)
	done := make(chan error, 1)
	go func() {
		tick := time.NewTicker(40 * time.Millisecond)
		defer tick.Stop()
		var err error
		for ; err == nil && running.Err() == nil; <-tick.C {
			records := make([]*kgo.Record, 20)
			for i := range records {
				value := orderValue(m.result.Produced + i)
				records[i] = kgo.KeyStringRecord(value, value)
			}
			if err = client.ProduceSync(m.ctx, records...).FirstErr(); err == nil {
				m.result.Produced += len(records)
			}
		}
		done <- err
	}()
	return func() {
		cancel()
		m.must("produce", <-done)
	}
}

// consume joins the group, processes count records, commits and leaves.
func (m *migration) consume(bootstrap string, count int) {
	client := m.client(bootstrap, kgo.ConsumerGroup(group), kgo.ConsumeTopics(liveTopic), kgo.DisableAutoCommit())
	defer client.Close()
	for count > 0 {
		fetches := client.PollRecords(m.ctx, count)
		m.must("consume", fetches.Err())
		for _, r := range fetches.Records() {
			if err := m.received.add(r); err != nil {
				m.job.Error(err)
			}
			count--
		}
		m.must("commit", client.CommitUncommittedOffsets(m.ctx))
	}
}

// backlog is how many records of the live topic the group has yet to read in a cluster.
func (m *migration) backlog(admin *kadm.Client) (records int) {
	for partition, end := range m.endOffsets(admin, liveTopic) {
		records += int(end - m.received.next[partition])
	}
	return records
}

func (m *migration) endOffsets(admin *kadm.Client, topic string) map[int32]int64 {
	listed, err := admin.ListEndOffsets(m.ctx, topic)
	m.must("list the offsets of "+topic, errors.Join(err, listed.Error()))
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends
}

// v0Decompressor corrects the LZ4 frame checksum that Kafka writes in message format v0, which the client rejects.
type v0Decompressor struct{ kgo.Decompressor }

func (d v0Decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	const frameHeader = "\x04\x22\x4d\x18\x60\x40"
	if blocks, broken := bytes.CutPrefix(src, []byte(frameHeader+"\x1a")); broken {
		src = append([]byte(frameHeader+"\x82"), blocks...)
	}
	return d.Decompressor.Decompress(src, codec)
}

type position struct {
	partition int32
	offset    int64
}

// readCommitted returns the committed records of a topic, up to where it ends in Kafka.
func (m *migration) readCommitted(bootstrap, topic string) map[position]string {
	options := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords()}
	if bootstrap == m.kafka {
		options = append(options, kgo.WithDecompressor(v0Decompressor{kgo.DefaultDecompressor()}))
	}
	client := m.client(bootstrap, options...)
	defer client.Close()
	records := map[position]string{}
	for ends := m.endOffsets(m.admin, topic); len(ends) > 0; {
		fetches := client.PollFetches(m.ctx)
		m.must("read "+topic, fetches.Err())
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() {
				timestamp := max(r.Timestamp.UnixMilli(), -1) // the client gives a v0 message the zero time
				records[position{r.Partition, r.Offset}] = fmt.Sprintf("%q=%q null=%t at %d", r.Key, r.Value, r.Value == nil, timestamp)
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	return records
}

func (m *migration) compare(topic string) {
	want, got := m.readCommitted(m.kafka, topic), m.readCommitted(m.west.Bootstrap()[0], topic)
	for at, record := range want {
		if got[at] != record {
			m.job.Fatalf("%s %+v: Kafka has [%s], clusterd has [%s]", topic, at, record, got[at])
		}
	}
	if !maps.Equal(want, got) {
		m.job.Fatalf("%s: Kafka has %d records, clusterd has %d", topic, len(want), len(got))
	}
	m.result.Topics++
	m.result.Compared += len(want)
}
