package orders

// WitnessFitness says whether a site can acknowledge records, and what follows if the source cannot (V30). It decides
// when a site asks for a failover, never whether it may act.
type WitnessFitness struct {
	// Unfit says why the site cannot commit the mirror's records.
	Unfit string `json:"unfit,omitempty"`
	// AlsoAwaits names a topic of the mirror whose writes wait for a SYNC mirror at a third site too, and that mirror.
	// A standby names one that would do so after a takeover.
	AlsoAwaits string `json:"alsoAwaits,omitempty"`
	// ClientObstacle says why clients of the writer could fail at this standby. It ends the readiness, but prevents no takeover.
	ClientObstacle string `json:"clientObstacle,omitempty"`
	// Fresh is set while the process is too young to show that it stays up.
	Fresh bool `json:"fresh,omitempty"`
	// PatienceMs is how long the site may be unfit before it is replaced. It is 0 if that is turned off.
	PatienceMs int64 `json:"patienceMs,omitempty"`
	// Replaces is set at a standby that would take over from an unfit source now.
	Replaces bool `json:"replaces,omitempty"`
	// TakeoversMs are the two newest times at which the site did so, newest first. Resting is set while both are recent.
	TakeoversMs [2]int64 `json:"takeoversMs,omitzero"`
	Resting     bool     `json:"resting,omitempty"`
	// SuspendedFromMs and SuspendedUntilMs are the newest suspension that an operator has given this site.
	SuspendedFromMs  int64 `json:"suspendedFromMs,omitempty"`
	SuspendedUntilMs int64 `json:"suspendedUntilMs,omitempty"`
	// Reported is always set, and tells a release that has these fields from an older one.
	Reported bool `json:"reported"`
}
