package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/journal"
	disk "lockstep/journal/audit"
)

// ledger is what one volume recorded while it led one partition: stored ranges, then entries that are not folded yet.
type ledger struct{ entries, folded trimmed }

// trimmed is a stream whose oldest entries expire. The record of a trim is itself recycled in the end, so a late start
// is no sign of damage.
type trimmed struct {
	*disk.Stream
	first journal.Seq
}

func ledgerStream(t Topic, index int32) journal.Stream {
	return journal.Stream(fmt.Sprintf("ledger/%s/%d", t.ID, index))
}

func openLedger(r *disk.Reader, name journal.Stream) (l ledger, err error) {
	if l.entries, err = openTrimmed(r, name); err != nil {
		return l, err
	}
	l.folded, err = openTrimmed(r, FoldedStream(name))
	return l, err
}

func openTrimmed(r *disk.Reader, name journal.Stream) (t trimmed, err error) {
	if t.Stream, err = r.Stream(name); err != nil {
		return t, err
	}
	t.first = t.Last + 1
	err = t.Entries(t.Dropped+1, t.Last, func(seq journal.Seq, _ core.Entry) error { t.first = seq; return io.EOF })
	return t, err
}

// stored visits the stored ranges that wanted selects, and the last one. It returns the first entry after them.
func (l ledger) stored(wanted func(disk.Frame) bool, visit func(seq journal.Seq, r Range, hash string) error) (journal.Seq, error) {
	next, previous, previousSeq := l.entries.first, "", journal.Seq(-1)
	read := func(f disk.Frame) bool { return wanted == nil || wanted(f) || f.Seq == l.folded.Last }
	err := readGapless(l.folded.Stream, l.folded.first, l.folded.Last, read, func(seq journal.Seq, payload []byte) error {
		var r Range
		if err := json.Unmarshal(payload, &r); err != nil {
			return fmt.Errorf("entry %d of %s: %w", seq, l.folded.Name, err)
		}
		if seq == previousSeq+1 && r.Previous != previous {
			return fmt.Errorf("entry %d of %s was altered: the next one names another hash", previousSeq, l.folded.Name)
		}
		next, previous, previousSeq = r.LastSeq+1, Hash(payload), seq
		return visit(seq, r, previous)
	})
	return next, err
}

// mentions visits what the ledger says about an offset: single entries where they remain, and otherwise ranges.
func (l ledger) mentions(offset core.Offset, visit func(Range)) error {
	wanted := func(f disk.Frame) bool { return f.Last == 0 || f.Base <= offset && offset < f.Last }
	single := func(seq journal.Seq, payload []byte) error {
		r, err := rangeOf(seq, payload)
		visit(r)
		return err
	}
	next, err := l.stored(wanted, func(_ journal.Seq, r Range, _ string) error {
		if r.FirstSeq >= l.entries.first {
			return readGapless(l.entries.Stream, r.FirstSeq, r.LastSeq, wanted, single)
		}
		visit(r)
		return nil
	})
	if err != nil {
		return err
	}
	return readGapless(l.entries.Stream, next, l.entries.Last, wanted, single)
}

// exportLedgers reads a volume's ledgers of a topic, by partition.
func exportLedgers(ctx context.Context, r *disk.Reader, t Topic) (map[int32][]Range, error) {
	prefix, all := "ledger/"+t.ID+"/", map[int32][]Range{}
	prefixes := []string{prefix, string(FoldedStream(journal.Stream(prefix)))}
	r.Preload(prefixes...)
	for _, prefix := range prefixes {
		names, err := r.Streams(prefix)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			var index int32
			if _, err := fmt.Sscan(string(name[len(prefix):]), &index); err == nil {
				all[index] = nil
			}
		}
	}
	for index := range all {
		var err error
		if all[index], err = readRanges(r, ledgerStream(t, index)); err != nil || ctx.Err() != nil {
			return nil, cmp.Or(err, ctx.Err())
		}
	}
	return all, nil
}

func readRanges(volume *disk.Reader, name journal.Stream) ([]Range, error) {
	var all []Range
	keep := func(r Range) {
		// Nearly all of a long ledger is one protected stretch, which needs no detail.
		if n := len(all); n > 0 && r.hasTerms() && !r.Opens && r.protection() == Protected {
			if last := &all[n-1]; last.Epoch == r.Epoch && last.To == r.From && last.protection() == Protected {
				last.To, last.LastMs, last.CommitMs, last.Weak = r.To, r.LastMs, r.CommitMs, append(last.Weak, r.Weak...)
				return
			}
		}
		all = append(all, r)
	}
	l, err := openLedger(volume, name)
	if err != nil {
		return nil, err
	}
	next, err := l.stored(nil, func(_ journal.Seq, r Range, _ string) error { keep(r); return nil })
	folder := Folder{Emit: keep}
	if err == nil {
		err = readGapless(l.entries.Stream, next, l.entries.Last, nil, folder.Add)
	}
	folder.Flush()
	return all, err
}

// ledgerEnd is the high watermark that a volume's ledger would restore.
func ledgerEnd(r *disk.Reader, t Topic, q Query) (core.Offset, error) {
	var s highwater.Snapshot
	_, err := snapshotOf(highwater.Machine(), r, ledgerStream(t, q.Partition), q, s.ReadFrom)
	return s.To, err
}
