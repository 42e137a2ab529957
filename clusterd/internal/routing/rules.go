//go:build !mutants

package routing

const (
	closedWhileAnyCopy         = true // V14: a site that still has a copy of the mirror is the standby, whatever else it can write
	closedAfterTakeover        = true // V14: a topic that the mirror has left behind does not keep the former site open
	closedAfterWholeMove       = true // V14: nor does one that was stopped at the standby and released here
	leftoversOpenNothing       = true // V19: a topic that the pair has excluded would open a stopped standby's listener
	closedWhenEmptied          = true // V14: patterns alone do not open a source that may have lost its data
	closeConnections           = true // V14: clients that are connected when the listener closes must move too
	closedWhenIsolated         = true // V15: a gated site that hears nothing may have been taken over
	closedWithoutTopics        = true // V15: so may one whose last topic was deleted meanwhile
	closedUntilCleared         = true // V21: a site that starts alone may come from a backup
	closedUntilContact         = true // V15: a site that restarts may have been taken over while it was down
	leftOutTopicsDoNotKeepOpen = true // V44: a standby without topics would open a second service listener
	unpairedTakeoverIsShown    = true // V26: the other site would take the same topic over from the third one
	failbackCopyIsNotReady     = true // V8: a failover leaves that copy read-only, and no service listener open
)
