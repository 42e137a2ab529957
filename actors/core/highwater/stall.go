package highwater

import (
	"cmp"
	"math"
	"slices"
	"time"

	"lockstep/actors/core"
)

// StallAfter is how long a gate may keep HW in one place before monitoring reports it. No protocol decision depends on it.
const StallAfter = 4 * time.Second

// Stalled reports whether the gate has kept HW from advancing for StallAfter.
func (g GateState) Stalled(now core.Now) bool {
	return g.HoldsSince != 0 && time.Duration(now.Mono-g.HoldsSince) >= StallAfter
}

// Contact is what the gates of several partitions have heard from one mirror. Idle partitions report in turns, so the
// silence of a single one means nothing. The zero value has heard nothing.
type Contact struct{ reports []report }

type report struct{ at, silence int64 }

// Add takes the last report of a gate.
func (c *Contact) Add(g GateState) {
	if g.LastReport != 0 {
		c.reports = append(c.reports, report{g.LastReport, g.Silence})
	}
}

// Last returns when the newest report arrived, or 0, and for how long none had before it and those that came with it.
func (c *Contact) Last() (at, silence int64) {
	if len(c.reports) == 0 {
		return 0, 0
	}
	at, silence = slices.MaxFunc(c.reports, func(a, b report) int { return cmp.Compare(a.at, b.at) }).at, math.MaxInt64
	for _, r := range c.reports {
		if age := at - r.at; age > burstNs {
			silence = min(silence, age)
		} else {
			silence = min(silence, age+r.silence)
		}
	}
	return at, silence
}

// HeardAt is the time of the last report. If that ended a silence longer than the lease, it is the start of the silence:
// a link that returns first delivers old reports, which describe the mirror as it was before.
func (c *Contact) HeardAt(lease time.Duration) int64 {
	at, silence := c.Last()
	if silence > lease.Nanoseconds() && reportAfterSilenceIsOld {
		return at - silence
	}
	return at
}
