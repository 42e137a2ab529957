package volume

import (
	"fmt"

	"lockstep/journal"
	"lockstep/journal/log"
)

// trimStep bounds the keys that one trim record removes, because the log writer removes them while acks wait.
const trimStep = 1024

// Bounds returns the newest dropped sequence of s and the newest assigned one, which may not be durable yet.
func (v *Volume) Bounds(s journal.Stream) (dropped, last journal.Seq) {
	dropped, _, _ = v.index.Bounds(s)
	v.mu.Lock()
	defer v.mu.Unlock()
	if seq := v.last[s]; seq != nil {
		last = *seq
	}
	return dropped, last
}

// Entries returns up to limit durable entries of s, starting at from. Unlike Replay it is safe beside Append, and
// includes the entries of a ledger that a snapshot covers.
func (v *Volume) Entries(s journal.Stream, from journal.Seq, limit int) ([]log.Record, error) {
	v.cleaning.Lock() // keeps the entries where the index says they are
	defer v.cleaning.Unlock()
	if err := v.behind.drain(); err != nil {
		return nil, err
	}
	positions, err := v.index.Entries(s, from, limit)
	if err != nil {
		return nil, err
	}
	records := make([]log.Record, len(positions))
	for i, pos := range positions {
		if records[i], err = v.log.Read(pos); err != nil {
			return nil, fmt.Errorf("read %s: %w", s, err)
		}
	}
	return records, nil
}

// Trim durably drops some of the oldest entries of s, none above upTo, and reports whether it dropped any. A ledger
// keeps what its snapshot does not cover, since its machine replays that.
func (v *Volume) Trim(s journal.Stream, upTo journal.Seq) (bool, error) {
	dropped, covered, last := v.index.Bounds(s)
	if s.IsLedger() {
		last = covered
	}
	if upTo = min(upTo, last); upTo <= dropped {
		return false, nil
	}
	oldest, err := v.Entries(s, dropped+1, 1) // a rebuilt index may not know of earlier trims
	if err != nil || len(oldest) == 0 || oldest[0].Seq > upTo {
		return false, err
	}
	upTo = min(upTo, oldest[0].Seq+trimStep)
	durable := make(chan error, 1)
	v.submit([]log.Record{{Type: log.RecordDrop, Stream: s, Seq: upTo}}, upTo, func(_ journal.Seq, err error) { durable <- err })
	return true, <-durable
}
