package seam

import (
	"math"
	"sync/atomic"

	"lockstep/actors/core"
)

// Watermarks are the highest offsets that any leader of a partition has exposed since the process started. The control
// plane keeps them so that an election does not move the high watermark back. They are the only mutable value that
// crosses a seam, because every ack raises them.
type Watermarks struct{ Acked, Shown Watermark }

// Cut lowers both to end, because the offsets from there on will hold other records.
func (w *Watermarks) Cut(end core.Offset) {
	w.Acked.clamp(0, end)
	w.Shown.clamp(0, end)
}

// Watermark is an offset that is safe for concurrent use.
type Watermark struct{ offset atomic.Int64 }

// Load returns the offset.
func (w *Watermark) Load() core.Offset { return core.Offset(w.offset.Load()) }

// Raise ignores an offset below the current one.
func (w *Watermark) Raise(to core.Offset) { w.clamp(to, math.MaxInt64) }

func (w *Watermark) clamp(low, high core.Offset) {
	for {
		old := w.Load()
		if next := min(max(old, low), high); next == old || w.offset.CompareAndSwap(int64(old), int64(next)) {
			return
		}
	}
}
