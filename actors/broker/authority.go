package broker

import "lockstep/actors/core"

// MayBeDeposed reports whether a leader of a multi-node site could have a successor that it does not know of.
func (r *Replica) MayBeDeposed() bool { return r.node().MayBeDeposed() }

// LowWatermark replaces Cluster.LowWatermark in a multi-node site, where only the leader knows it.
func (r *Replica) LowWatermark() core.Offset { return r.node().LowWatermark() }
