package node

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/journal/quarantine"
)

// quarantine copies what a truncation will cut into a side file before anything is cut (R11, F43). When it
// fails nothing is cut, and whoever asked for the truncation is told, so that it asks again.
func (r *Replica) quarantine(e partition.QuarantineRange) {
	var err error
	if e.From < e.To && !r.hasSaved(e) {
		err = r.saveRange(e)
	}
	if err == nil {
		err = r.node.control.TruncateOffsets(r.id, e.MaxGroupOffset())
	}
	if err != nil {
		r.partition.Tell(partition.QuarantineFailed{Session: e.Session, From: e.From, To: e.To, Text: err.Error()})
		return
	}
	r.partition.Tell(partition.Quarantined{Session: e.Session, From: e.From, To: e.To})
}

// savedRange identifies the records of a quarantine file.
type savedRange struct {
	from, to  core.Offset
	sum, path string
}

// hasSaved reports whether the replica's last file has the same records. A cut is asked for again if it has failed or the
// fetcher has started over, and each request would add another copy.
func (r *Replica) hasSaved(e partition.QuarantineRange) bool {
	if r.saved.from != e.From || r.saved.to != e.To {
		return false
	}
	if _, err := os.Stat(r.saved.path); err != nil { // an operator may have removed it
		return false
	}
	sum := sha256.New()
	return r.copyRange(sum, e.From, e.To) == nil && string(sum.Sum(nil)) == r.saved.sum
}

func (r *Replica) lowerOffsets(e partition.LowerOffsets) {
	err := r.node.control.TruncateOffsets(r.id, e.End)
	if err != nil {
		r.node.system.Logger.Warn("the partition takes no writes until its group offsets are lowered; retrying", "replica", string(r.stream), "end", int64(e.End), "err", err)
	}
	r.partition.Tell(partition.OffsetsLowered{Epoch: e.Epoch, Failed: err != nil})
	// The transactions of a topic that is being taken over have no coordinator yet.
	if v := r.view.Load(); err == nil && len(v.Txns.Open) > 0 && v.Role == partition.Writable {
		r.abortOrphans(partition.AbortOrphans{Open: v.Txns.Open, End: e.End})
	}
}

func (r *Replica) abortOrphans(e partition.AbortOrphans) {
	r.node.control.AbortOpen(transaction.AbortOpen{Topic: r.id.Topic, Index: r.id.Index, AfterLoss: e.Open, End: e.End})
}

func (r *Replica) saveRange(e partition.QuarantineRange) error {
	log := r.node.system.Logger.With("replica", string(r.stream), "mirror", string(e.Mirror), "from", int64(e.From), "to", int64(e.To))
	name := ""
	if t, known := r.node.Image().Topic(r.id.Topic); known {
		name = t.Name
	}
	sum := sha256.New()
	path, err := r.node.config.Quarantine(r.node.config.Dir, quarantine.Note{
		TopicName: name,
		Topic:     r.id.Topic.String(), Partition: r.id.Index, From: int64(e.From), To: int64(e.To), Mirror: string(e.Mirror),
		SourceEpoch: int32(e.SourceEpoch), LeaderEpoch: int32(e.Epoch), Reason: e.Reason, Time: time.UnixMilli(r.node.system.Clock.Now().Wall).UTC(),
	}, func(w io.Writer) error { return r.copyRange(io.MultiWriter(w, sum), e.From, e.To) })
	if err != nil {
		log.Error("quarantine failed, nothing was truncated: free space on the volume", "err", err)
		return err
	}
	r.saved = savedRange{e.From, e.To, string(sum.Sum(nil)), path}
	log.Warn("range moved to quarantine; clusterctl journal quarantine lists it", "reason", e.Reason, "file", path)
	return nil
}

func (r *Replica) copyRange(w io.Writer, from, to core.Offset) error {
	for at := from; at < to; {
		batches, err := r.Read(at, to, catchUpBytes)
		if err != nil {
			return err
		}
		if len(batches) == 0 {
			return fmt.Errorf("log of %s ends at %d, before %d", r.stream, at, to)
		}
		for _, b := range batches {
			if _, err := w.Write(b.Bytes); err != nil {
				return err
			}
			at = b.Last + 1
		}
	}
	return nil
}
