package site

import (
	"sync/atomic"
	"time"

	"lockstep/journal"
	"lockstep/journal/quorum"
)

// volumeProbe detects a disk that hangs without returning an error.
type volumeProbe struct {
	volume   journal.Journal
	inFlight atomic.Bool
	polls    int // since the probe was sent; unlike a clock, this does not advance while the process is paused
}

// poll is called once per interval, and returns for how long the volume has not completed its queued writes.
func (p *volumeProbe) poll(interval time.Duration) time.Duration {
	if p.polls++; !p.inFlight.Swap(true) {
		p.polls = 0
		// An append without entries writes nothing, and completes after all earlier ones.
		p.volume.Append(quorum.NodeStream, nil, func(journal.Seq, error) { p.inFlight.Store(false) })
	}
	return time.Duration(p.polls) * interval
}
