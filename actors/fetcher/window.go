package fetcher

import "lockstep/actors/core"

// Window tracks the records of one partition that have been received but are not durable yet. It is pure, so that the
// model checker can drive it.
type Window struct {
	next     core.Offset // the local leader's durable LEO
	received core.Offset // the end of what was handed to the leader
	appends  int         // handed over and not confirmed yet
}

// NewWindow starts at the end of a log that has just been aligned with the source's.
func NewWindow(leo core.Offset) Window { return Window{next: leo, received: leo} }

// Offsets returns the end of the synced records, and the offset at which a stream continues.
func (w *Window) Offsets() (durable, received core.Offset) { return w.next, w.received }

// MayFetch reports whether an ordinary fetch may ask for the received offset, which a source can take to be durable.
func (w *Window) MayFetch() bool { return w.appends == 0 || !fetchFromDurable }

// Accepts reports whether a response whose records end at end may go to the leader. One without records must not
// follow an append that can still be refused: its high watermark would cover records that the log lacks.
func (w *Window) Accepts(end core.Offset) bool {
	return end > w.received || w.appends == 0 || !offsetsFollowAppends
}

// Append records that a response was handed to the leader.
func (w *Window) Append(end core.Offset) {
	w.received = end
	w.appends++
}

// Confirm records that the oldest append is durable, and that the log then ended at leo.
func (w *Window) Confirm(leo core.Offset) {
	if !confirmOneAppend {
		leo = w.received
	}
	w.next = leo
	if w.appends--; w.appends == 0 {
		w.received = leo
	}
}
