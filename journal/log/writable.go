package log

// Writable estimates how many bytes can be appended before the writer has to wait for disk space.
func (l *Log) Writable() int64 {
	if l.Waiting() > 0 {
		return 0
	}
	active := l.active.Load()
	next := l.o.segmentSize(active.header.Number + 1)
	return active.size - active.used.Load() + l.Free()/next*next
}

// account records the group that was just written.
func (w *writer) account(length int, copied bool) {
	w.active.used.Store(w.off)
	if !copied {
		return
	}
	for _, r := range w.records {
		if r.Type != RecordSegments {
			length -= frameSize(r)
		}
	}
	w.active.overhead.Add(int64(length))
}

// SegmentUsed is how many bytes of segment n were written, 0 if it is gone. It leaves out the overhead of copying,
// which another copy would not save. A segment that was sealed before Open counts as completely written.
func (l *Log) SegmentUsed(n uint64) int64 {
	l.segMu.RLock()
	defer l.segMu.RUnlock()
	if s := l.segments[n]; s != nil {
		return s.used.Load() - s.overhead.Load()
	}
	return 0
}
