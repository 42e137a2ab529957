package highwater

import (
	"time"

	"lockstep/actors/core"
)

// StallAfter is how long a gate may keep HW in one place before monitoring reports it. No protocol decision depends on it.
const StallAfter = 4 * time.Second

// Stalled reports whether the gate has kept HW from advancing for StallAfter.
func (g GateState) Stalled(now core.Now) bool {
	return g.HoldsSince != 0 && time.Duration(now.Mono-g.HoldsSince) >= StallAfter
}

// MayBeDelayed reports whether the last report ended a silence longer than the lease. A link that returns first delivers
// old reports, so it may describe the mirror as it was before the silence.
func (g GateState) MayBeDelayed(lease time.Duration) bool {
	return g.Silence > lease.Nanoseconds() && reportAfterSilenceIsOld
}

// HeardAt is LastReport, or the start of the silence if that report may be delayed.
func (g GateState) HeardAt(lease time.Duration) int64 {
	if g.MayBeDelayed(lease) {
		return g.LastReport - g.Silence
	}
	return g.LastReport
}
