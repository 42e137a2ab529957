//go:build !mutants

package admin

const (
	reverseInheritsSettings  = true // D22: the mirror of a failback copies what the original mirror copies, and no more
	listBeforeMoving         = true // D22: what a failback does not bring back is listed before the writes move
	reopenDeletedTopics      = true // C8: a topic that its new writer deleted does not stay read-only at the old source
	failbackKeepsDeletions   = true // C17: a site that has missed a failover still has the topics that were deleted since
	rejoinOnlyIfArmed        = true // V12: after a failover that may have lost records, an operator decides
	secondWriterStopsFirst   = true // V12: both sites of a pair with a witness would acknowledge records of a topic
	pairFollowsTheWriter     = true // V12: a pair is set up towards the site that does not take the writes, whatever the order of the addresses
	keptCopyIsFreedFirst     = true // V12: the standby takes nothing over that the chosen writer cannot copy back
	loserStopsBeforeTakeover = true // C8: a source that does not wait for the chosen writer would acknowledge records beside it
	thirdSiteTakeoverCounts  = true // V12: --writer would reopen a topic beside a successor that has since taken it from a third site
)
