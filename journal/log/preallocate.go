package log

import (
	"errors"

	"lockstep/journal/vfs"
)

// The first sync of a block also writes file system metadata, which about doubles the time of a small sync. Zeroing a
// segment in advance avoids that, but writes every block twice. Segments for bulk groups are only preallocated.
const (
	// From this size on, the zeros would outweigh the metadata.
	bulkGroupBytes = 16 << 10
	// While syncs limit the throughput, only groups that need the bandwidth more than a short sync count as bulk.
	busyBulkGroupBytes = 256 << 10

	zeroAheadBytes = 256 << 10
)

// preallocate durably extends f from one size to another. It reports whether it had to write zeros to do so.
func preallocate(f vfs.File, from, size int64) (zeroed bool, err error) {
	if p, ok := f.(vfs.Preallocator); ok {
		if err := p.Preallocate(size); err == nil {
			return false, f.Sync()
		} else if !errors.Is(err, errors.ErrUnsupported) {
			return false, err
		}
	}
	return true, fill(f, from, size)
}

// zeroAhead returns the zeros to write after a group of the given length. When small groups follow a bulk load into
// a preallocated segment, this makes one sync write the metadata for many.
func (w *writer) zeroAhead(length int) []byte {
	end := w.off + int64(length)
	if length >= busyBulkGroupBytes || length >= bulkGroupBytes && w.load.light() {
		w.bulkBytes += int64(length)
		w.smallGroups = 0
		return nil
	}
	// A bulk load has some small groups too, such as ledger entries.
	const bulkOverAfter = 8
	if w.smallGroups++; w.smallGroups < bulkOverAfter || !w.active.unzeroed || end <= w.zeroedTo {
		return nil
	}
	w.zeroedTo = min(end+zeroAheadBytes, w.active.size)
	return zeros[:w.zeroedTo-end]
}
