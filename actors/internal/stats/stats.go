// Package stats derives counters and latencies from the events of the machines. It decides nothing.
package stats

import (
	"sync"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/histogram"
	"lockstep/actors/shell"
)

// AckMode is how an ack was given; the numbers are those of the ledger.
type AckMode int

const (
	AckLocal AckMode = iota
	AckSync
	AckReleased
	AckUnprotected
	ackModes
)

// Recorder keeps totals over all partitions since the process started.
type Recorder struct {
	clock     shell.Clock
	acks      [ackModes]atomic.Int64
	stages    [ackStages]histogram.Histogram
	elections elections

	mu      sync.RWMutex
	waits   map[mirroredTopic]*histogram.Histogram // of acks for one mirror
	mirrors map[core.MirrorName]*mirrorStats
}

// NewRecorder starts at zero.
func NewRecorder(clock shell.Clock) *Recorder { return &Recorder{clock: clock} }

// Elections are what the controller changed, in totals since process start.
type Elections struct {
	ISRShrinks int64 // partitions whose committed ISR became smaller, whoever asked for it
	ISRExpands int64
	NewLeaders int64 // partitions that got another leader, or one again
	Unclean    int64 // partitions that may have lost records: an unclean election, a LOSSY leader, a loss an operator accepted
}

type elections struct{ isrShrinks, isrExpands, newLeaders, unclean atomic.Int64 }

// Acks is how many batches were acknowledged under a mode since the process started.
func (rec *Recorder) Acks(m AckMode) int64 { return rec.acks[m].Load() }

// Elections is what the controller changed since the process started.
func (rec *Recorder) Elections() Elections {
	e := &rec.elections
	return Elections{ISRShrinks: e.isrShrinks.Load(), ISRExpands: e.isrExpands.Load(), NewLeaders: e.newLeaders.Load(), Unclean: e.unclean.Load()}
}

// Published compares facts of the controller with the image they are about to change. The facts of a start
// are whole topics, and say nothing of a change.
func (rec *Recorder) Published(img *image.Image, e controller.Publish) {
	counts := &rec.elections
	for _, fact := range e.Facts {
		switch f := fact.(type) {
		case image.PartitionChanged:
			if before, known := img.Partition(f.ID); known {
				counts.changed(before, f.Partition)
			}
		case image.TopicGone:
			rec.Forget(f.ID)
		default: // not about elections
		}
	}
}

func (e *elections) changed(before, now image.Partition) {
	switch {
	case len(now.ISR) < len(before.ISR):
		e.isrShrinks.Add(1)
	case len(now.ISR) > len(before.ISR):
		e.isrExpands.Add(1)
	}
	if now.Leader != before.Leader && now.Leader != core.NoReplica {
		e.newLeaders.Add(1)
	}
	if now.LastUnclean > before.LastUnclean {
		e.unclean.Add(1)
	}
}

// Forget drops the measurements of a deleted topic.
func (rec *Recorder) Forget(topic core.TopicID) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for key := range rec.waits {
		if key.topic == topic {
			delete(rec.waits, key)
		}
	}
}
