package log

import "fmt"

// maxSpanGap is the most bytes between two frames that are worth reading to save a system call.
const maxSpanGap = 4 << 10

// Span returns how many of the leading positions one ReadSpan should cover, and the size of the buffer it needs.
func Span(positions []Position) (n, bytes int) {
	first, frameBytes := positions[0], 0
	for _, pos := range positions {
		start := int(pos.Offset - first.Offset)
		// Gaps may not outweigh the frames, so that a read needs at most twice the memory that it returns.
		if pos.Segment != first.Segment || start < bytes || start-bytes > maxSpanGap || start > 2*frameBytes {
			break
		}
		n, bytes, frameBytes = n+1, start+int(pos.Length), frameBytes+int(pos.Length)
	}
	return n, bytes
}

// ReadSpan is Read for the frames of one Span, with one system call. The payloads alias buf, which has the span's size.
func (l *Log) ReadSpan(positions []Position, buf []byte, visit func(Record) error) error {
	first := positions[0]
	l.segMu.RLock()
	s := l.segments[first.Segment]
	if s != nil {
		s.readers.Add(1)
	}
	l.segMu.RUnlock()
	if s == nil {
		return ErrMoved
	}
	defer s.readers.Done()
	if _, err := s.file.ReadAt(buf, first.Offset); err != nil {
		return fmt.Errorf("%s/%s at offset %d: %w", l.dir, segmentName(first.Segment), first.Offset, err)
	}
	for _, pos := range positions {
		r, err := parseFrame(buf[pos.Offset-first.Offset:][:pos.Length])
		if err != nil {
			return &Damage{l.dir.String(), pos.Segment, pos.Offset, err.Error()}
		}
		r.Pos = pos
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

// Check rejects a length that no frame can have. Call it before allocating for the frame.
func (pos Position) Check() error {
	if pos.Length > frameMax || pos.Length < frameHeader+frameCRC {
		return fmt.Errorf("invalid frame position: segment %d, offset %d, length %d", pos.Segment, pos.Offset, pos.Length)
	}
	return nil
}
