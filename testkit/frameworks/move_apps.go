package frameworks

import (
	"context"
	"os"
	"time"

	dc "lockstep/testkit/datacenter"
)

func (w *wordCount) flush(r *run) {
	ctx, cancel := context.WithTimeout(r.job.Context(), dc.Patience)
	defer cancel()
	if err := w.producer.Flush(ctx); err != nil {
		r.job.Fatalf("flush the input: %v", err)
	}
}

// shutDown leaves a transaction open even with a grace period, because WordCount has no shutdown hook.
func (w *wordCount) shutDown(grace time.Duration) { w.program.Stop(grace) }

func (w *wordCount) relocate(r *run) {
	w.state = r.job.TempDir()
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

// flush has nothing to wait for, because the input is a file.
func (c *copyThrough) flush(*run) {}

func (c *copyThrough) shutDown(grace time.Duration) { c.program.Stop(grace) }

// relocate creates no connectors: the worker must find them in its mirrored config topic.
func (c *copyThrough) relocate(r *run) {
	if err := os.WriteFile(c.config, []byte(c.worker(r)), 0o600); err != nil {
		r.job.Fatal(err)
	}
	c.launch(r)
}

func (c *copyThrough) account(r *run) accounting {
	settled := c.settle(r)
	r.job.Log(settled.Notes)
	r.awaitConsumed("connect-sink", copied)
	sink, err := judgeFile(c.sink, r.fed)
	if err != nil {
		r.job.Fatal(err)
	}
	return accounting{Input: r.fed, Missing: settled.Missing, Reprocessed: sink.Twice}
}
