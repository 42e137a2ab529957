//go:build !mutants

package relay

const (
	reportsOnControllerClock = true // N2: a node converts its monotonic times to a lower bound on the controller's clock
	resendUntilDurable       = true // R11: a report that ends a claim is repeated until a controller has committed it
	reportsOfLeaderOnly      = true // C7: the progress of a deposed leader neither promotes a topic nor ends a drain
)
