package volume

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/badger"
	"lockstep/journal/log"
)

// ReadPacked implements journal.PackedReader.
func (v *Volume) ReadPacked(s journal.Stream, from core.Offset, max int, buffer func(int) []byte) ([]journal.StoredBatch, error) {
	batches, _, err := v.Prefetch(s, from, max, buffer)
	return batches, err
}

// Prefetch implements journal.Prefetcher. A frame never changes, so the batches are current while the index names the same frames.
func (v *Volume) Prefetch(s journal.Stream, from core.Offset, max int, buffer func(int) []byte) (batches []journal.StoredBatch, current func() bool, err error) {
	var found []badger.Batch
	batches, err = v.lookTwice(func() (_ []journal.StoredBatch, err error) {
		found, err = v.locate(s, from, max)
		if err != nil || len(found) == 0 {
			return nil, err
		}
		return v.fetchPacked(s, found, buffer)
	})
	return batches, func() bool {
		again, err := v.locate(s, from, max)
		return err == nil && slices.Equal(again, found)
	}, err
}

func (v *Volume) fetchPacked(s journal.Stream, found []badger.Batch, buffer func(int) []byte) ([]journal.StoredBatch, error) {
	positions, size := make([]log.Position, len(found)), 0
	for i, b := range found {
		if err := b.Pos.Check(); err != nil {
			return nil, readError(s, b, err)
		}
		positions[i] = b.Pos
	}
	for rest := positions; len(rest) > 0; {
		n, bytes := log.Span(rest)
		rest, size = rest[n:], size+bytes
	}
	free, out := buffer(size), make([]journal.StoredBatch, 0, len(found))
	// The first payload stays in place. Each later one is verified and then moved down over the headers before it.
	pack := func(r log.Record) error {
		stored, err := storedBatch(s, found[len(out)], r)
		if err != nil {
			return err
		}
		if len(out) == 0 {
			free = stored.Bytes[:cap(stored.Bytes)]
		} else {
			stored.Bytes = free[:copy(free, stored.Bytes)]
		}
		free, out = free[len(stored.Bytes):], append(out, stored)
		return nil
	}
	for len(out) < len(found) {
		rest := positions[len(out):]
		n, bytes := log.Span(rest)
		if err := v.log.ReadSpan(rest[:n], free[:bytes], pack); err != nil {
			return nil, readError(s, found[len(out)], err)
		}
	}
	return out, nil
}
