package quorum

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/journal"
)

// refill makes the control streams of to equal to those of from, up to and including upTo. Between its
// begin and its end the volume is believed by nobody: its streams come one after the other, so a
// crash in between leaves a history with holes.
//
// It returns the place up to which each stream was copied, which lies above upTo where a snapshot does.
func (q *Quorum) refill(from journal.Journal, source *content, to journal.Journal, target *content, upTo Position) (map[journal.Stream]Position, error) {
	if err := q.settle(func(done journal.Done) {
		to.Append(Stream, []core.Entry{{Kind: kindBegin}}, done)
	}); err != nil {
		return nil, err
	}
	copied := map[journal.Stream]Position{}
	for _, s := range slices.Sorted(maps.Keys(target.streams)) {
		if !source.streams[s].exists() {
			if err := q.settle(func(done journal.Done) { to.Drop(s, done) }); err != nil {
				return nil, err
			}
		}
	}
	for _, s := range slices.Sorted(maps.Keys(source.streams)) {
		reached, err := q.copyStream(from, to, s, source.streams[s], target.streams[s], upTo)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		copied[s] = reached
	}
	// The markers last, and with them the end.
	if err := q.settle(func(done journal.Done) { to.Snapshot(Stream, source.state(), nil); to.Append(Stream, nil, done) }); err != nil {
		return nil, err
	}
	end := wrap(core.Entry{Kind: kindEnd}, Position{source.last.Term, min(source.last.Seq, upTo.Seq)}, 0)
	return copied, q.settle(func(done journal.Done) { to.Append(Stream, []core.Entry{end}, done) })
}

// copyStream appends what is missing, or starts over from a snapshot where the two disagree.
func (q *Quorum) copyStream(from, to journal.Journal, s journal.Stream, have, theirs *history, upTo Position) (Position, error) {
	reached := Position{}
	skip := 0
	if theirs.prefixOf(have) {
		if theirs != nil {
			skip = len(theirs.entries)
		}
	} else {
		skip = -1
	}
	if !have.exists() {
		return reached, nil
	}
	var batch []core.Entry
	err := from.Replay(s, func(b []byte) error {
		snap, err := ParseSnapshot(b)
		if err != nil {
			return err
		}
		if !snap.Absent {
			reached = snap.Place
		}
		// A snapshot that was taken since the source was read has replaced entries that the target lacks.
		if skip < 0 || reached != have.base() {
			skip = 0
			return q.settle(func(done journal.Done) { to.Snapshot(s, b, done) })
		}
		return nil
	}, func(_ journal.Seq, e core.Entry) error {
		p, seq := Place(e)
		if upTo.Less(p) {
			return nil
		}
		if skip < 0 {
			skip = 0
			base := wrapSnapshot(nil, Position{}, seq-1, true)
			if err := q.settle(func(done journal.Done) { to.Snapshot(s, base, done) }); err != nil {
				return err
			}
		}
		reached = p
		if skip > 0 {
			skip--
			return nil
		}
		e.Payload = slices.Clone(e.Payload)
		batch = append(batch, e)
		if len(batch) < 500 {
			return nil
		}
		send := batch
		batch = nil
		return q.settle(func(done journal.Done) { to.Append(s, send, done) })
	})
	if err == nil && len(batch) > 0 {
		err = q.settle(func(done journal.Done) { to.Append(s, batch, done) })
	}
	return reached, err
}

// settle waits for one call.
func (q *Quorum) settle(call func(journal.Done)) (result error) {
	done := make(chan struct{})
	call(func(_ journal.Seq, err error) {
		result = err
		close(done)
	})
	q.o.Scheduler.Wait(done)
	return result
}
