package relay

import (
	"slices"
	"sync"
	"time"

	"lockstep/actors/core/mirror"
)

const (
	// driftDivisor allows the monotonic clocks of two nodes to differ in rate by 1%.
	driftDivisor = 100
	maxReadings  = 32
	readingGap   = int64(time.Second / 2)
)

// controllerClock relates this node's monotonic clock to the controller's. A claim's lease counts from when a request
// left for the source, so a converted time may be too early but never too late. An age alone would not do: it omits
// the time that the report spends on its way to the controller.
type controllerClock struct {
	mu       sync.Mutex
	term     termID
	readings readings // replaced, never modified
}

// reading says that the controller's clock had passed remote when this node's showed local.
type reading struct{ remote, local int64 }

type readings []reading // oldest first

func (c *controllerClock) observe(term termID, remote, local int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term != c.term {
		c.term, c.readings = term, nil
	}
	if n := len(c.readings); n == 0 || local-c.readings[n-1].local >= readingGap {
		c.readings = slices.Concat(c.readings[max(n+1-maxReadings, 0):], readings{{remote, local}})
	}
}

func (c *controllerClock) current() (termID, readings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term, c.readings
}

// earliest is a lower bound of the controller's clock at a local time. Zero means unknown on both. It counts forwards
// from an earlier reading where it can, which stays safe if this machine was suspended and its clock stood still.
func (list readings) earliest(local int64) int64 {
	if local == 0 || !reportsOnControllerClock {
		return local
	}
	from := list[0]
	for _, r := range list {
		if r.local <= local {
			from = r
		}
	}
	elapsed := local - from.local
	return from.remote + elapsed - max(elapsed, -elapsed)/driftDivisor
}

func (list readings) convert(cmd mirror.Command) mirror.Command {
	switch c := cmd.(type) {
	case mirror.ReportProgress:
		c.Asked = list.earliest(c.Asked)
		return c
	case mirror.ReportFailure:
		c.Asked = list.earliest(c.Asked)
		return c
	case mirror.ReportEvidence:
		c.Sent = list.earliest(c.Sent)
		return c
	case mirror.ReportIdle:
		c.Asked, c.Evidence.Sent = list.earliest(c.Asked), list.earliest(c.Evidence.Sent)
		return c
	default:
		return cmd
	}
}
