// Package evidence keeps what audits need beyond the life of snapshots and segments, and serves it over HTTP.
package evidence

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/quorum"
	"lockstep/journal/volume"
)

// upgradedStream exists at a site whose first entries were written before ledgers had a retention.
const upgradedStream journal.Stream = "control/upgraded"

// Recorder is the control journal. It stamps each entry with the time, and adds decisions and requests to the history.
type Recorder struct {
	*quorum.Quorum
	Upgraded bool
	now      func() time.Time

	mu       sync.Mutex
	names    audit.TopicNames
	day      journal.Stream // the newest stream of the history
	number   int64
	hash     string
	inFlight map[*request]bool
	limits   map[limitKey]*limit
}

// NewRecorder must run before any machine uses the quorum.
func NewRecorder(q *quorum.Quorum, now func() time.Time) (*Recorder, error) {
	r := &Recorder{Quorum: q, now: now, names: audit.TopicNames{}, inFlight: map[*request]bool{}, limits: map[limitKey]*limit{}}
	streams, err := q.Streams("control/")
	if err != nil {
		return nil, err
	}
	recorded, err := r.resume()
	if err != nil {
		return nil, fmt.Errorf("read the audit history: %w", err)
	}
	r.Upgraded = slices.Contains(streams, upgradedStream)
	if r.number == 0 && len(streams) > 0 {
		r.Upgraded = true
		q.Append(upgradedStream, []core.Entry{{Kind: core.EntryEvent}}, nil)
		r.write(nil, audit.Record{TimeMs: now().UnixMilli(), Action: audit.Upgraded, Result: "APPLIED"})
	}
	// A crash can come between an event and its record. No snapshot can have covered such an event.
	var missed []audit.Record
	for _, s := range slices.DeleteFunc(streams, func(s journal.Stream) bool { return !audit.HasDecisions(s) }) {
		err := q.Replay(s, func(snapshot []byte) error { r.names.Restore(s, snapshot); return nil }, func(seq journal.Seq, entry core.Entry) error {
			if d, ok := r.names.Decision(s, entry); ok && seq > recorded[s] && dayOf(time.UnixMilli(d.TimeMs)) >= r.day {
				d.Seq, d.Principal = seq, string(audit.Unknown)
				missed = append(missed, d)
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("replay %s: %w", s, err)
		}
	}
	if len(missed) > 0 {
		r.write(nil, missed...)
	}
	return r, nil
}

// resume finds the head of the history, and the newest event of each stream that its last day records.
func (r *Recorder) resume() (map[journal.Stream]journal.Seq, error) {
	days, err := r.Streams(audit.HistoryStreams)
	if err != nil || len(days) == 0 {
		return nil, err
	}
	r.day = days[len(days)-1]
	recorded := map[journal.Stream]journal.Seq{}
	return recorded, r.Replay(r.day, func([]byte) error { return nil }, func(_ journal.Seq, entry core.Entry) error {
		var record audit.Record
		err := json.Unmarshal(entry.Payload, &record)
		r.number, r.hash, recorded[record.Stream] = record.Number, audit.Hash(entry.Payload), record.Seq
		return err
	})
}

func dayOf(t time.Time) journal.Stream {
	return journal.Stream(audit.HistoryStreams + t.UTC().Format(time.DateOnly))
}

// Append calls done once the records of the entries are durable too, so that no decision takes effect without one.
func (r *Recorder) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	entries = slices.Clone(entries)
	now := core.Offset(r.now().UnixMilli())
	for i := range entries {
		entries[i].Note = now // otherwise unused in control streams, and kept when an entry is copied
	}
	if !audit.HasDecisions(s) {
		return r.Quorum.Append(s, entries, done)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var decisions []audit.Record
	for i, entry := range entries {
		if d, ok := r.names.Decision(s, entry); ok {
			d.Seq = journal.Seq(i + 1 - len(entries))
			decisions = append(decisions, r.attribute(d))
		}
	}
	if len(decisions) == 0 {
		return r.Quorum.Append(s, entries, done)
	}
	last := r.Quorum.Append(s, entries, nil)
	for i := range decisions {
		decisions[i].Seq += last
	}
	r.write(func(_ journal.Seq, err error) {
		if done != nil && err != nil {
			done(0, err)
		} else if done != nil {
			done(last, nil)
		}
	}, decisions...)
	return last
}

// write needs r.mu.
func (r *Recorder) write(done journal.Done, records ...audit.Record) {
	entries := make([]core.Entry, len(records))
	for i, record := range records {
		r.number++
		record.Number, record.Previous = r.number, r.hash
		payload, _ := json.Marshal(record) // cannot fail for these types
		entries[i], r.hash = core.Entry{Kind: core.EntryEvent, Payload: payload}, audit.Hash(payload)
	}
	r.day = max(r.day, dayOf(r.now())) // a clock that steps back must not reorder the chain
	r.Quorum.Append(r.day, entries, done)
}

// VolumeOpened records that a volume has lost entries, if it has.
func (r *Recorder) VolumeOpened(broker core.ReplicaID, report volume.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if report.Lossy != "" || report.Formatted && r.number > 0 {
		detail := cmp.Or(report.Lossy, fmt.Sprintf("broker %d started on an empty volume", broker))
		r.write(nil, audit.Record{TimeMs: r.now().UnixMilli(), Action: audit.VolumeLost, Result: "APPLIED", Detail: detail})
	}
}

// Flush waits until the history so far is durable.
func (r *Recorder) Flush(ctx context.Context) {
	durable := make(chan struct{})
	r.mu.Lock()
	r.Quorum.Append(max(r.day, audit.HistoryStreams), nil, func(journal.Seq, error) { close(durable) })
	r.mu.Unlock()
	select {
	case <-durable:
	case <-ctx.Done():
	}
}

// Expire drops the days before the cutoff's, except the newest, which holds the head of the chain.
func (r *Recorder) Expire(cutoff time.Time) error {
	days, err := r.Streams(audit.HistoryStreams)
	for i := 0; i < len(days)-1 && days[i] < dayOf(cutoff); i++ {
		r.Drop(days[i], nil)
	}
	return err
}
