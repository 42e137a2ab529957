//go:build !mutants

package controlapi

// The rules of docs/internals/protocol-rules.md that these handlers enforce.
const (
	reverseInheritsSettings  = true // D22: a new mirror that reverses another takes over its filters; package admin has the same switch
	refuseSharedPrefix       = true // C13, M01: two clusters with one producer id prefix
	witnessUpgradesWeakAcks  = true // V9: an automatic failover loses no record that was written with acks=1
	closedTopicCountsAsGated = true // V43: an unacknowledged record of a new topic would stop the automatic rejoin
	formerWriterLeavesNames  = true // C11: both sites would create the topic and acknowledge its records
	backupPassesNoDeletionOn = true // V21: the standby would move aside a topic that the pair has revived since the backup
	standbyMayHaveAcked      = true // C14: a standby that took over may have acknowledged the retry of a record that a third site lacks
	acceptanceListsGaps      = true // I71: the operator would take the list of --accept-source for all that the topic has lost
)
