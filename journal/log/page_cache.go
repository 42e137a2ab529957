package log

import "lockstep/journal/vfs"

const (
	pageBytes = 4 << 10
	// evictMin is the frame size from which reusing its pages saves more than the system call costs.
	evictMin = 64 << 10
)

// extent is a range of bytes in the active segment.
type extent struct{ start, end int64 }

// noteUncached remembers the large frames of a synced group that should not stay in the page cache.
func (w *writer) noteUncached() {
	for _, r := range w.records {
		if !r.Uncached || r.Pos.Length < evictMin {
			continue
		}
		start, end := r.Pos.Offset, r.Pos.Offset+int64(r.Pos.Length)
		if last := len(w.uncached) - 1; last >= 0 && start-w.uncached[last].end < pageBytes {
			w.uncached[last].end = end
		} else {
			w.uncached = append(w.uncached, extent{start, end})
		}
	}
}

// evict frees the pages of those frames. Taking a page that was just freed costs the next write far less than a new one.
func (w *writer) evict() {
	// The active segment is pinned, so its file stays the same.
	if file, ok := w.active.file.file.(vfs.Evicter); ok {
		for _, e := range w.uncached {
			file.Evict(e.start, e.end-e.start)
		}
	}
	w.uncached = w.uncached[:0]
}

// restOfPage returns the zeros that extend a write to the end of its last page. A recycled segment is usually not
// cached, and the kernel would otherwise read that page from the disk first.
func (w *writer) restOfPage(length int) []byte {
	end := w.off + int64(length)
	if end >= w.leftovers.end {
		return nil
	}
	return zeros[:min(-end&(pageBytes-1), w.active.size-end)]
}
