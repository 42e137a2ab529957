// Package hosted runs clusterctl on a clock and a network that the caller supplies, as the simulator does.
// It is not under internal/ because the simulator could not import it there.
package hosted

import "lockstep/cli/internal/ctl"

// Host runs command lines with its method Run.
type Host = ctl.Host
