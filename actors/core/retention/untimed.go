package retention

import "math"

// Kafka expires a segment without timestamps by the time of its file. Partitions have no files here, so the journal keeps
// the time of the write in place of the missing timestamp. It stays negative, so no search by timestamp finds it.
const (
	writtenBase = math.MinInt64
	writtenSpan = 1 << 48
)

// IndexTime is what the journal keeps as a batch's timestamp. writtenMs is 0 for a batch that has one, or has no records.
func IndexTime(maxTimestamp, writtenMs int64) int64 {
	if writtenMs <= 0 {
		return maxTimestamp
	}
	return writtenBase + writtenMs
}

// WrittenMs reverses IndexTime.
func WrittenMs(indexTime int64) int64 {
	if indexTime >= writtenBase+writtenSpan {
		return 0
	}
	return indexTime - writtenBase
}

// OpenedAt sets the time that counts for segments of which none is known: they are empty, or an older release wrote them.
func (l *Log) OpenedAt(now int64) { l.opened = now }

// newest is the time by which a segment expires, or negative if it has none.
func (s segment) newest() int64 {
	if s.max < 0 && s.written > 0 {
		return s.written
	}
	return s.max
}
