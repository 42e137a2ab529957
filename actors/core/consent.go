package core

// Consent accompanies a release or failover for which the witness has confirmed a write (V5).
type Consent struct {
	// Ticket names the beat that made the write. A machine honours only the ticket of the newest beat that asked it for
	// its state, because any later beat may have withdrawn the write.
	Ticket string
	// Automatic is set if no operator asked for the decision.
	Automatic bool
	Reason    string
	// Resumed is set if the witness shows that the site has only restarted, so that evidence from before still counts (V20).
	Resumed bool
	// HasSettings is set if the witness shows that the site has every setting that its source acknowledged (V42).
	HasSettings bool
}

const (
	// ByOperator is the Reason of a decision that is not Automatic. Events keep only the reason.
	ByOperator = "requested by an operator"
	// AutomaticPrincipal stands for the site itself in the history of its automatic decisions.
	AutomaticPrincipal = "automatic failover"
)

// IsAutomatic reports whether the reason in the event of a release or failover is that of an automatic decision.
func IsAutomatic(reason string) bool { return reason != "" && reason != ByOperator }
