package log

import (
	"errors"
	"fmt"
	"slices"
)

// ErrMoved says that the segment of a position is gone: its live entries were copied. Look the
// position up again.
var ErrMoved = errors.New("log: segment was recycled")

// Read returns the frame at pos, verified. It pins the segment, so that recycling waits for it (D14).
// The payload is fresh and belongs to the caller.
func (l *Log) Read(pos Position) (Record, error) {
	if err := pos.Check(); err != nil {
		return Record{}, err
	}
	var record Record
	err := l.ReadSpan([]Position{pos}, make([]byte, pos.Length), func(r Record) error { record = r; return nil })
	return record, err
}

// Segments returns the numbers of the retained segments, ascending, and which one is active.
func (l *Log) Segments() (all []uint64, active uint64) {
	l.segMu.RLock()
	defer l.segMu.RUnlock()
	for n := range l.segments {
		all = append(all, n)
		active = max(active, n)
	}
	slices.Sort(all)
	return all, active
}

// SegmentBytes is the size of segment n on disk, 0 if it is gone.
func (l *Log) SegmentBytes(n uint64) int64 {
	l.segMu.RLock()
	defer l.segMu.RUnlock()
	if s := l.segments[n]; s != nil {
		return s.size
	}
	return 0
}

// ScanSegment visits the groups of one retained segment in order and verifies them. It pins the segment.
func (l *Log) ScanSegment(n uint64, visit func(g *GroupHeader, records []Record) error) error {
	return l.scanSegment(n, false, visit)
}

// ScanFrames is ScanSegment without the chain: for what this process wrote or verified itself.
func (l *Log) ScanFrames(n uint64, visit func(g *GroupHeader, records []Record) error) error {
	return l.scanSegment(n, true, visit)
}

// skimFrameBytes is the mean frame size from which a read for each header costs less than reading the whole segment.
const skimFrameBytes = 64 << 10

// SkimLargeFrames returns the frames of a sealed segment without their payloads. It returns nothing if they are small,
// or if it does not find them all. The headers of large frames are not verified.
func (l *Log) SkimLargeFrames(n uint64) (found []Record) {
	l.segMu.RLock()
	s, successor := l.segments[n], l.segments[n+1]
	if s != nil {
		s.readers.Add(1)
		defer s.readers.Done()
	}
	l.segMu.RUnlock()
	if s == nil || successor == nil {
		return nil
	}
	frames := successor.header.First - s.header.First
	if frames > uint64(s.size/skimFrameBytes) {
		return nil
	}
	if Skim(l.dir, s.file, s.header, func(_ *GroupHeader, r *Record) { found = append(found, *r) }) != nil || uint64(len(found)) != frames {
		return nil
	}
	return found
}

func (l *Log) scanSegment(n uint64, unchained bool, visit func(g *GroupHeader, records []Record) error) error {
	l.segMu.RLock()
	s, next := l.segments[n], uint64(0)
	if s != nil {
		s.readers.Add(1)
	}
	if successor := l.segments[n+1]; successor != nil {
		next = successor.header.First
	}
	l.segMu.RUnlock()
	if s == nil {
		return ErrMoved
	}
	defer s.readers.Done()
	sc := Scanner{Dir: l.dir, Volume: l.meta.Volume, Unchained: unchained}
	end, err := sc.Scan(s.file, s.header, visit)
	if err != nil {
		return err
	}
	// The last group of a sealed segment cannot be torn, so cleaning must not take damage there for the end.
	if end.Stop != nil && (end.Acknowledged || unchained && s != l.active.Load()) {
		return end.Stop
	}
	if unchained && end.Next < next {
		return &Damage{l.dir.String(), n, end.Offset, fmt.Sprintf("segment ends before index %d, the next one begins at %d", end.Next, next)}
	}
	return nil
}

// Retire forgets a sealed segment: first durably in the list of segments, then its file becomes a
// spare. The caller vouches that nothing in it is live. It waits for readers.
func (l *Log) Retire(n uint64) error {
	if _, active := l.Segments(); n == active {
		return fmt.Errorf("segment %d is being written", n)
	}
	if err := l.await(&Item{retire: n}); err != nil {
		return err
	}
	l.segMu.Lock()
	s := l.segments[n]
	delete(l.segments, n)
	l.segMu.Unlock()
	if s == nil {
		return nil // Close took it
	}
	s.readers.Wait()
	file, err := s.file.pin()
	if err != nil {
		return err
	}
	if err := l.spares.put(segmentName(n), file, s.size); err != nil {
		return err
	}
	l.space.check(l)
	return l.dir.SyncDir()
}

// First is the index of the first frame segment n may hold, 0 if it is gone.
func (l *Log) First(n uint64) uint64 {
	l.segMu.RLock()
	defer l.segMu.RUnlock()
	if s := l.segments[n]; s != nil {
		return s.header.First
	}
	return 0
}
