package site

import (
	"sync/atomic"

	"lockstep/journal"
)

const (
	probeStream journal.Stream = "node/probe"

	// The probe counts polls because, unlike a clock, they do not advance while the process is paused.
	stalledAfterPolls   = volumePatience * pollsPerLease
	slowAfterPolls      = pollsPerLease / 4
	recoveredAfterPolls = pollsPerLease
)

// volumeProbe detects a disk that hangs without returning an error.
type volumeProbe struct {
	volume   journal.Journal
	inFlight atomic.Bool
	waited   int // polls since the probe was sent
	penalty  int // polls without a slow write that must pass before the volume counts as recovered
}

// poll reports whether the volume has stalled and not yet recovered.
func (p *volumeProbe) poll() (stalled bool) {
	done := func(journal.Seq, error) { p.inFlight.Store(false) }
	switch {
	case p.inFlight.Swap(true):
		if p.waited++; p.waited >= stalledAfterPolls || p.penalty > 0 && p.waited >= slowAfterPolls {
			p.penalty = recoveredAfterPolls
		}
	case p.penalty > 0:
		p.waited, p.penalty = 0, p.penalty-1
		p.volume.Snapshot(probeStream, []byte("{}"), done) // a node without a lease may have no other writes to wait for
	default:
		p.waited = 0
		p.volume.Append(probeStream, nil, done) // writes nothing, and completes after all earlier writes
	}
	return p.penalty > 0
}
