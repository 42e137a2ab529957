package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/log"
)

// Stream is what the segments of a volume still hold of one stream.
type Stream struct {
	Name     journal.Stream
	Last     journal.Seq // 0 if there is nothing
	Dropped  journal.Seq // entries up to it were deleted, though their frames may remain
	Snapshot journal.Seq // what the newest snapshot covers; -1 if there is none

	reader *Reader
	blocks []block // by FirstSeq
}

// block is the part of a stream that lies in one segment.
type block struct {
	slot
	segment *segment
}

// Preload finds the streams with the given prefixes in one pass over the segments, which makes Stream quick for them
// until the next call. It does nothing if that would take too much memory, and leaves errors to Stream.
func (r *Reader) Preload(prefixes ...string) {
	r.prefixes, r.preloaded = nil, nil
	found, room := map[journal.Stream][]block{}, 1<<18
	for _, prefix := range prefixes {
		if err := r.seek(journal.Stream(prefix), func(name journal.Stream, b block) bool {
			if room == 0 || !strings.HasPrefix(string(name), prefix) {
				return false
			}
			found[name], room = append(found[name], b), room-1
			return true
		}); err != nil || room == 0 {
			return
		}
	}
	r.prefixes, r.preloaded = prefixes, found
}

// Stream finds a stream. One that does not exist is empty.
func (r *Reader) Stream(name journal.Stream) (s *Stream, err error) {
	s = &Stream{Name: name, Snapshot: -1, reader: r, blocks: r.preloaded[name]}
	if !slices.ContainsFunc(r.prefixes, func(prefix string) bool { return strings.HasPrefix(string(name), prefix) }) {
		err = r.seek(name, func(found journal.Stream, b block) bool {
			if found == name {
				s.blocks = append(s.blocks, b)
			}
			return false
		})
	}
	for _, b := range s.blocks {
		s.Last, s.Dropped, s.Snapshot = max(s.Last, b.LastSeq), max(s.Dropped, b.Dropped), max(s.Snapshot, b.Snapshot)
	}
	slices.SortStableFunc(s.blocks, func(a, b block) int { return cmp.Compare(a.FirstSeq, b.FirstSeq) })
	return s, err
}

func (s *Stream) load(b block, visit func(Frame)) error {
	return s.reader.withIndex(b.segment, func(x segmentIndex) error { return x.frames(b.segment.head.Segment.Number, b.slot, visit) })
}

func streamOrder(a, b Frame) int {
	return cmp.Or(cmp.Compare(a.Seq, b.Seq), cmp.Compare(a.Index, b.Index))
}

// Frames visits the entries, snapshots and drops with a sequence in [from, to], in the stream's order. An entry that
// cleaning has copied is visited once. visit returns io.EOF to stop early.
func (s *Stream) Frames(from, to journal.Seq, visit func(Frame) error) error {
	var pending []Frame
	visited := journal.Seq(-1)
	rank := [8]int{log.RecordDrop: 1, log.RecordSnapshot: 2}
	for i, b := range s.blocks {
		if b.LastSeq >= from && b.FirstSeq <= to {
			if err := s.load(b, func(f Frame) {
				if from <= f.Seq && f.Seq <= to {
					pending = append(pending, f)
				}
			}); err != nil {
				return err
			}
			slices.SortFunc(pending, func(a, b Frame) int {
				return cmp.Or(cmp.Compare(a.Seq, b.Seq), rank[a.Type]-rank[b.Type], cmp.Compare(a.Index, b.Index))
			})
		}
		// Later blocks may still hold sequences from their FirstSeq on.
		settled := journal.Seq(math.MaxInt64)
		if i+1 < len(s.blocks) {
			settled = s.blocks[i+1].FirstSeq
		}
		for ; len(pending) > 0 && pending[0].Seq < settled; pending = pending[1:] {
			if f := pending[0]; f.Type == log.RecordEntry {
				if f.Seq == visited {
					continue
				}
				visited = f.Seq
			}
			if err := visit(pending[0]); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// Entries is Frames for entries only, and reads them.
func (s *Stream) Entries(from, to journal.Seq, visit func(journal.Seq, core.Entry) error) error {
	return s.Frames(from, to, func(f Frame) error {
		if f.Type != log.RecordEntry {
			return nil
		}
		entry, err := s.Read(f)
		if err != nil {
			return err
		}
		return visit(f.Seq, entry)
	})
}

// Batches returns the batches with offsets in [from, to) that truncation and compaction have left, in offset order.
// The caller applies the log start offset.
func (s *Stream) Batches(from, to core.Offset) ([]Frame, error) {
	var changes []Frame
	for _, b := range s.blocks {
		if b.High < from || b.Low >= to {
			continue
		}
		if err := s.load(b, func(f Frame) {
			if low, high := f.affects(); high >= from && low < to && f.Seq > s.Dropped {
				changes = append(changes, f)
			}
		}); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(changes, streamOrder)
	var batches []Frame
	endingFrom := func(offset core.Offset) int {
		i, _ := slices.BinarySearchFunc(batches, offset, func(b Frame, o core.Offset) int { return cmp.Compare(b.Last, o) })
		return i
	}
	for _, f := range changes {
		if f.Op == core.IndexTruncate {
			batches = batches[:endingFrom(f.Base)]
		} else if !f.Unindexed {
			batches = slices.Replace(batches, endingFrom(f.Base), endingFrom(f.Last+1), f)
		}
	}
	return batches, nil
}

// Read returns the content of a frame after checking its CRC.
func (s *Stream) Read(f Frame) (core.Entry, error) {
	r := s.reader
	if r.file == nil || r.fileOf != f.Pos.Segment {
		file, err := r.dir.OpenRead(log.SegmentName(f.Pos.Segment))
		if err != nil {
			return core.Entry{}, err
		}
		if r.file != nil {
			_ = r.file.Close()
		}
		r.file, r.fileOf = file, f.Pos.Segment
	}
	record, err := log.ReadFrame(r.dir, r.file, f.Pos)
	if err == nil && (record.Index != f.Index || record.Stream != s.Name || record.Seq != f.Seq) {
		err = &log.Damage{Dir: r.dir.String(), Segment: f.Pos.Segment, Offset: f.Pos.Offset, Reason: "another frame is in its place"}
	}
	if err != nil {
		return core.Entry{}, fmt.Errorf("entry %d of %s: %w", f.Seq, s.Name, err)
	}
	return record.Entry, nil
}
