package audit

import (
	"fmt"
	"io"
	"strings"

	"lockstep/actors/core"
	"lockstep/journal"
	disk "lockstep/journal/audit"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
)

// Position is the last frame that went into a rebuilt state. It is zero if there was none.
type Position struct {
	Seq    journal.Seq `json:"seq"`
	Index  uint64      `json:"index"`
	TimeMs int64       `json:"timeMs"`
}

// reaches reports whether a frame is known to have been written by the query's time or index.
func (q Query) reaches(f disk.Frame) bool {
	return (q.UntilIndex == 0 || f.Index <= q.UntilIndex) && (q.UntilMs == 0 || f.WallMs != 0 && f.WallMs <= q.UntilMs)
}

// startOfReplay finds the newest snapshot or drop that the query reaches, and the newest sequence that it reaches.
func startOfReplay(s *disk.Stream, q Query) (base disk.Frame, reached journal.Seq, err error) {
	var from journal.Seq
	if q.UntilIndex == 0 && q.UntilMs == 0 {
		from = max(s.Snapshot, s.Dropped)
	}
	err = s.Frames(from, s.Last, func(f disk.Frame) error {
		if q.reaches(f) {
			if reached = f.Seq; f.Type != log.RecordEntry {
				base = f
			}
		}
		return nil
	})
	return base, reached, err
}

// rebuild runs a machine over a stream up to the query's time or index. It fails rather than skip a missing entry.
func rebuild[S, C, E, F any](m core.Machine[S, C, E, F], r *disk.Reader, name journal.Stream, q Query) (*S, Position, error) {
	s, err := r.Stream(name)
	if err != nil {
		return nil, Position{}, err
	}
	base, reached, err := startOfReplay(s, q)
	if err != nil {
		return nil, Position{}, err
	}
	id := strings.TrimPrefix(string(name), mirrorStreams)
	state, at := m.Init(id), Position{base.Seq, base.Index, base.WallMs}
	// A volume that was away is refilled by a snapshot, which leaves a gap only in the quorum's own numbering.
	var quorumSeq journal.Seq
	if base.Type == log.RecordSnapshot {
		snapshot, err := readSnapshot(s, base)
		if quorumSeq = snapshot.Seq; err == nil && !snapshot.Absent {
			state, err = m.Restore(id, snapshot.State)
		}
		if err != nil {
			return nil, at, err
		}
	}
	gap := func() error {
		return fmt.Errorf("entry %d of %s is not in %s: it was recycled after a snapshot, or removed", at.Seq+1, name, r.Path)
	}
	err = s.Frames(base.Seq, s.Last, func(f disk.Frame) error {
		if f.Type == log.RecordSnapshot && f.Index > base.Index {
			snapshot, err := readSnapshot(s, f)
			if err == nil && (f.Seq > at.Seq || snapshot.Seq > quorumSeq || snapshot.Absent) {
				return gap()
			}
			return err
		}
		if f.Seq <= at.Seq {
			return nil
		}
		if f.Seq != at.Seq+1 {
			return gap()
		}
		entry, err := s.Read(f)
		if err != nil {
			return err
		}
		exact := !f.Copy && (q.UntilMs == 0 || f.WallMs != 0)
		if isControl(name) {
			_, quorumSeq = quorum.Place(entry)
			if f.WallMs = int64(entry.Note); q.UntilMs != 0 { // the entry keeps its own time when it is copied
				exact = f.WallMs != 0
			}
		}
		switch {
		case f.Seq <= reached || q.reaches(f):
		case exact:
			return io.EOF
		case f.Copy:
			return fmt.Errorf("entry %d of %s was moved out of a recycled segment, so its original time and index are unknown", f.Seq, name)
		default:
			return fmt.Errorf("entry %d of %s is in format 1, which has no times: pass an index from clusterctl journal dump", f.Seq, name)
		}
		event, err := m.Decode(entry)
		if err != nil {
			return fmt.Errorf("entry %d of %s: %w", f.Seq, name, err)
		}
		m.Apply(state, event)
		at = Position{f.Seq, f.Index, f.WallMs}
		return nil
	})
	return state, at, err
}

func readSnapshot(s *disk.Stream, f disk.Frame) (quorum.Snapshot, error) {
	entry, err := s.Read(f)
	if err != nil || !isControl(s.Name) {
		return quorum.Snapshot{State: entry.Payload}, err
	}
	return quorum.ParseSnapshot(entry.Payload)
}

// snapshotOf rebuilds a state and hands its snapshot to decode, since a snapshot shows the whole durable state.
func snapshotOf[S, C, E, F any](m core.Machine[S, C, E, F], r *disk.Reader, name journal.Stream, q Query, decode func([]byte) error) (Position, error) {
	state, at, err := rebuild(m, r, name, q)
	if err != nil {
		return at, err
	}
	return at, decode(m.Snapshot(state))
}

// readGapless visits the entries of [from, to] that wanted selects, or all if it is nil, and fails on a missing one.
func readGapless(s *disk.Stream, from, to journal.Seq, wanted func(disk.Frame) bool, visit func(journal.Seq, []byte) error) error {
	next := from
	err := s.Frames(from, to, func(f disk.Frame) error {
		if f.Type != log.RecordEntry {
			return nil
		}
		if f.Seq != next {
			return io.EOF
		}
		if next++; wanted != nil && !wanted(f) {
			return nil
		}
		entry, err := s.Read(f)
		if err != nil {
			return err
		}
		return visit(f.Seq, entry.Payload)
	})
	if err == nil && next <= to {
		return fmt.Errorf("entry %d of %s is missing", next, s.Name)
	}
	return err
}
