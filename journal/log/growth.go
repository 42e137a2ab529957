package log

const (
	firstSegmentBytes   = 2 << 20
	segmentsPerDoubling = 4
)

// segmentSize returns the size of a segment by its number. Segments are zeroed in advance, so a new volume
// starts with small ones and reaches SegmentBytes only as it is used. Readers take the size from the file.
func (o *Options) segmentSize(number uint64) int64 {
	if o.Spares > 0 {
		return o.SegmentBytes // the caller asked for full-size segments up front
	}
	const maxDoublings = 32 // keeps the shift from overflowing
	return min(o.SegmentBytes, firstSegmentBytes<<min((number-1)/segmentsPerDoubling, maxDoublings))
}

// ballastSize is enough for the first segment that has no blocks yet: the one after the prepared one.
func (o *Options) ballastSize(active uint64) int64 {
	return min(o.Reserve/4, o.segmentSize(active+2))
}
