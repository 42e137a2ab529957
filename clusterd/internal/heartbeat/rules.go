//go:build !mutants

package heartbeat

const (
	oneRunPerMirror          = true // C16: the source would take the reports of two copies for those of one
	refusalLasts             = true // C16: a refused copy would replace the destination whenever that restarts
	holderFollowsControl     = true // C16: the witness would name a run that a new mirror at the standby has never seen
	newcomerWaitsAfterOutage = true // C16: a copy that was started during an outage could reconnect first
	idleMirrorDoesNotVouch   = true // V44: a restored source without topics would serve the clients beside the site that took over
)
