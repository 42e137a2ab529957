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
