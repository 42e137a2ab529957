package audit

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	disk "lockstep/journal/audit"
	"lockstep/protocol/batch"
)

// compareWindow is how many offsets two sites compare at a time.
const compareWindow = 1 << 16

// Log is the extent of one partition at one site.
type Log struct {
	Topic
	Partition   int32       `json:"partition"`
	Broker      int32       `json:"broker"`
	Start       core.Offset `json:"start"`
	End         core.Offset `json:"end"`
	Committed   core.Offset `json:"committed"`
	Mirroring   bool        `json:"mirroring"`
	TookOverAt  core.Offset `json:"tookOverAt"` // where mirroring ended and the site's own records begin; -1 if it did not
	Quarantined core.Offset `json:"quarantined"`
	// Gates are the mirrors that every ack above Committed must have waited for.
	Gates []Gate     `json:"gates,omitempty"`
	Weak  []WeakAcks `json:"weak,omitempty"` // above Committed
}

// Fingerprint identifies the record at an offset, however its batch is compressed or compacted.
type Fingerprint struct {
	Offset core.Offset `json:"o"`
	Hash   string      `json:"h"`
}

func (v *view) logs(ctx context.Context, q Query, e *Evidence) error {
	e.Topics = v.selectTopics(q, nil)
	elsewhere, err := v.writtenElsewhere()
	if err != nil {
		return err
	}
	for _, t := range e.Topics {
		v.preloadLedgers(t)
		for i := range int32(len(v.partitions[t.ID])) {
			l, err := v.log(t, i)
			if err != nil || ctx.Err() != nil {
				return err
			}
			l.Mirroring = l.Mirroring || l.End == 0 && elsewhere[t.ID] // it has not reached its source yet
			e.Logs = append(e.Logs, l)
		}
	}
	return nil
}

func (v *view) log(t Topic, index int32) (Log, error) {
	r, err := v.replica(t, index)
	if err != nil {
		return Log{}, err
	}
	var p partition.Snapshot
	if _, err := snapshotOf(partition.Machine(), r, partitionStream(r, t, index), Query{}, p.ReadFrom); err != nil {
		return Log{}, err
	}
	l := Log{Topic: t, Partition: index, Broker: int32(r.Meta.Broker), Start: p.LogStart, End: p.LEO, Committed: max(p.Note, p.LogStart),
		Mirroring: p.Mirroring, TookOverAt: core.Unknown, Quarantined: p.Rejoined.TailTo - p.Rejoined.TailFrom}
	if p.Mirroring {
		return l, nil
	}
	if p.WasFenced {
		l.TookOverAt = p.FencedLEO
	}
	for _, volume := range v.volumes {
		end, err := ledgerEnd(volume, t, Query{Partition: index})
		if err != nil {
			return l, err
		}
		l.Committed = min(max(l.Committed, end), l.End)
	}
	ranges, err := v.ranges(ledgerStream(t, index))
	for _, at := range ranges {
		if at.hasTerms() {
			l.Gates = at.Gates
		}
		for _, w := range at.Weak {
			if w.To > l.Committed && epochAt(p, w.To-1) == at.Epoch {
				l.Weak = append(l.Weak, w)
			}
		}
	}
	return l, err
}

func (v *view) digest(_ context.Context, q Query, e *Evidence) error {
	if q.Offset < 0 || q.End < q.Offset || q.End-q.Offset > compareWindow {
		return refuse("offsets %d to %d: ask for at most %d at a time", q.Offset, q.End, compareWindow)
	}
	t, found, err := v.selectPartition(q, e)
	r := v.volume(q.Broker)
	if err != nil {
		return err
	}
	if !found || r == nil {
		return refuse("cannot read topic %s on broker %d of %s: a comparison needs READ on the topic", q.Topic, q.Broker, v.site)
	}
	if q.Kind == KindRecords {
		e.Records, err = fingerprints(r, t, q)
		return err
	}
	sum := sha256.New()
	err = eachBatch(r, t, q, func(b batch.Batch) error { sum.Write(b.Bytes); return nil })
	e.Digest = hex.EncodeToString(sum.Sum(nil))
	return err
}

// eachBatch visits the batches of [q.Offset, q.End). Compaction leaves empty batches behind, so a gap is an error.
func eachBatch(r *disk.Reader, t Topic, q Query, visit func(batch.Batch) error) error {
	s, err := r.Stream(partitionStream(r, t, q.Partition))
	if err != nil {
		return err
	}
	frames, err := s.Batches(q.Offset, q.End)
	if err != nil {
		return err
	}
	next := q.Offset
	for _, f := range frames {
		if f.Base > next {
			break
		}
		entry, err := s.Read(f)
		if err != nil {
			return err
		}
		b, _, err := batch.Parse(entry.Payload)
		if err == nil {
			err = visit(b)
		}
		if err != nil {
			return fmt.Errorf("offset %d of %s-%d in %s: %w", f.Base, t.Name, q.Partition, r.Path, err)
		}
		next = f.Last + 1
	}
	if next < q.End {
		return fmt.Errorf("the batch with offset %d of %s-%d is missing from %s", next, t.Name, q.Partition, r.Path)
	}
	return nil
}

func fingerprints(r *disk.Reader, t Topic, q Query) (list []Fingerprint, err error) {
	sum := sha256.New()
	err = eachBatch(r, t, q, func(b batch.Batch) error {
		return b.Each(0, func(record batch.Record) bool {
			if offset := core.Offset(record.Offset); offset >= q.Offset && offset < q.End {
				sum.Reset()
				digestEntry(sum, fmt.Append(nil, b.ProducerID, b.IsControl(), record.Timestamp, record.Key == nil, record.Value == nil))
				digestEntry(sum, record.Key)
				digestEntry(sum, record.Value)
				for _, h := range record.Headers {
					digestEntry(sum, []byte(h.Key))
					digestEntry(sum, h.Value)
				}
				list = append(list, Fingerprint{offset, hex.EncodeToString(sum.Sum(nil)[:16])})
			}
			return true
		})
	})
	return list, err
}
