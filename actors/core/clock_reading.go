package core

// ClockReading is one instant by a source's clock and by this site's, in Unix ms. The zero value means that none is known.
type ClockReading struct{ SourceMs, LocalMs int64 }

// Local converts a time of the source to this site's clock. The result is late by the time that the reading took to
// arrive, and never later than the reading itself.
func (r ClockReading) Local(sourceMs int64) int64 { return r.LocalMs - max(0, r.SourceMs-sourceMs) }

// Newer returns the later of two readings.
func (r ClockReading) Newer(other ClockReading) ClockReading {
	if other.LocalMs > r.LocalMs {
		return other
	}
	return r
}
