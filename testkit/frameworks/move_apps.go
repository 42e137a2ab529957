package frameworks

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/jvm"
)

// movable is an application that can continue on another cluster.
type movable interface {
	start(r *run)
	feed(ctx context.Context, n int) error
	// out is how many lines have come out so far.
	out() int
	// flush waits until all input is acknowledged.
	flush(r *run)
	running() (program *jvm.Program, log string)
	// shutDown kills the application and closes the clients that feed and watch it.
	shutDown()
	// relocate starts the application on r.cluster.
	relocate(r *run)
	// account waits for the output of all input and compares the two.
	account(r *run) accounting
}

// newMovable installs the application that r names.
func newMovable(r *run) movable {
	if r.name == "librdkafka" {
		return librdkafkaCopier(r)
	}
	if naming, ok := strings.CutPrefix(r.name, "flink-"); ok {
		return flinkCopier(r, strings.ToUpper(naming))
	}
	var err error
	if r.home, err = r.install(); err != nil {
		r.job.Fatal(err)
	}
	if r.name == "streams" {
		return &wordCount{numberLines: true}
	}
	return &movingConnect{sourceConfig: map[string]string{
		// Lines have no keys, so only small batches spread a transaction over partitions.
		"producer.override.batch.size": "128",
		// A starting worker reads the offsets topic to its end, and waits there for an open transaction to time out.
		"producer.override.transaction.timeout.ms": "15000",
	}}
}

func (w *wordCount) running() (*jvm.Program, string) { return w.program, w.log }

func (w *wordCount) shutDown() {
	w.program.Kill()
	w.producer.Close()
	w.tally.close()
}

// relocate gives each site its own state directory: it is empty on the first visit and stale on later ones.
func (w *wordCount) relocate(r *run) {
	w.state = filepath.Join(filepath.Dir(w.state), r.cluster.Cluster)
	w.connect(r)
	w.launch(r)
}

func (w *wordCount) account(r *run) (counted accounting) {
	r.awaitConsumed("word-count", linesIn)
	r.awaitConsumed("word-count", "word-count-words-repartition")
	w.tally.toTheEnd(r)
	w.tally.mu.Lock()
	defer w.tally.mu.Unlock()
	counted.Reprocessed = w.tally.twice
	for word, sent := range w.sent {
		counted.Input += sent
		counted.Missing += max(0, sent-w.tally.last[word])
		counted.Reprocessed += max(0, w.tally.last[word]-sent)
	}
	return counted
}

// movingConnect judges the source connector by its topic. The sink is at-least-once, so it must only miss nothing.
type movingConnect struct {
	copyThrough
	output *lineCount
}

func (c *movingConnect) start(r *run) {
	c.copyThrough.start(r)
	c.output = countLines(r)
}

func (c *movingConnect) out() int { return c.output.distinct() }

// flush has nothing to wait for, because the input is a file.
func (c *movingConnect) flush(*run) {}

func (c *movingConnect) running() (*jvm.Program, string) { return c.program, c.log }

func (c *movingConnect) shutDown() {
	c.program.Kill()
	c.output.close()
}

// relocate creates no connectors: the worker must find them in its mirrored config topic.
func (c *movingConnect) relocate(r *run) {
	c.launch(r)
	c.output = countLines(r)
}

func (c *movingConnect) account(r *run) accounting {
	r.await("the source connector reaches the last line", func() (string, bool) {
		return fmt.Sprint(c.out(), " lines"), c.output.has(line(r.fed - 1))
	})
	counted := c.output.account(r)
	r.awaitConsumed("connect-sink", copied)
	sink, err := judgeFile(c.sink, r.fed)
	dc.Must(r.job, err)
	counted.Missing = max(counted.Missing, sink.Missing)
	return counted
}

// awaitConsumed waits until a group has committed the last record of every partition of a topic. The end offset would
// not do, because a partition may end with transaction markers.
func (r *run) awaitConsumed(group, topic string) {
	ends := map[int32]int64{}
	reader := follow(r, topic, func(record *kgo.Record) { ends[record.Partition] = record.Offset + 1 })
	admin := kadm.NewClient(r.cluster.Admin.Kafka)
	defer reader.close()
	reader.toTheEnd(r)
	r.await(group+" consumes "+topic, func() (string, bool) {
		offsets, err := admin.FetchOffsets(r.job.Context(), group)
		reader.mu.Lock()
		defer reader.mu.Unlock()
		for partition, end := range ends {
			if committed, _ := offsets.Lookup(topic, partition); committed.At < end {
				return fmt.Sprintf("partition %d at %d of %d (%v)", partition, committed.At, end, err), false
			}
		}
		return "", true
	})
}
