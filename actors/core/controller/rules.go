//go:build !mutants

package controller

const (
	raiseEpochOnRestart  = true // R12, D5: a process start is a new epoch for every partition
	bumpOnInPlaceRestart = true // R12, D4: so is the restart of one leader inside a running process
	electLongestLog      = true // R12, D5: highest (epoch, durable LEO), not the first of the list
	refuseLossyLeader    = true // R12, D13: LOSSY replicas are outside the electable set
	dropLossyFromISR     = true // R12, D13: and outside the ISR
	stateUncleanElection = true // R11: lastUncleanEpoch is cumulative and stated
	publishOnlyDurable   = true // D9, R12: facts leave after their event is on the control majority
	fencePartitionEpoch  = true // D2: an ISR proposal made before a change is not committed after it
	prefixProducerIDs    = true // C13, D24: ids of two clusters never meet
	newPrefixAtEachStart = true // C13: a site that was restored does not know which ids it has handed out
	skipUsedProducerIDs  = true // C13: nor those of two lives of one cluster
	keepOnlyInSync       = true // R12: a reassignment ends with those of its target that are in sync, and no others in the ISR
	acceptOnlyLoss       = true // R12: no loss is accepted where an intact replica exists

	keepLocalPolicies    = true // D22: a mirror removes only the ACLs, quotas and credentials that were copied from its source
	ignoreEchoedPolicies = true // D22: a policy is never copied back to a cluster it came from
	denyBeforeAllow      = true // D22: a mirror copies no ALLOW while a DENY of its source is missing
	restoreLostPolicies  = true // D22: a restored cluster takes back the ACLs, quotas and credentials that it created and never deleted

	followWritersPolicies       = true // D22: a former writer takes the changes that its successor made to ACLs, quotas and credentials
	keepUnsharedPolicies        = true // D22: a standby keeps those that it made for itself
	keepStandbyChanges          = true // D22: and its own changes to shared ones
	standbyKeepsRevocation      = true // D22: the next read of the source would undo a revocation
	revokedStaysRevoked         = true // D22: a restored site would bring a deleted entry back while each site mirrors the other
	writerKeepsItsPolicies      = true // D22: patterns at the writer would bring back what it has deleted
	unacknowledgedPoliciesYield = true // D22: a change that timed out at a replaced writer would take effect with the next move
	mutualCopiesSurvive         = true // D22: a restore of the writer would delete a user that nobody has deleted
	keepNewerPolicies           = true // D22: a source that lacks a change does not undo it
	lostUsersStay               = true // D22: a restored source would remove the users and quotas that were created since its backup

	detectRollback        = true // N4: a volume without the last registered boot and mark is LOSSY, even if it was closed cleanly
	verifyAfterCrash      = true // N4: a crashed replica leads only after its log was compared with another
	rememberEligible      = true // N4: the last ISR member is compared with the replicas that left just before it
	restartVoidsProposals = true // N5: an ISR proposal does not outlive the process that it would admit
	onlyLeadersYield      = true // N6: a leader with a lease is replaced only at its own request
	waitForWeakAcks       = true // N11: a leader that stops with the only copy of acks=1 records is waited for
	recoverLongestLog     = true // N11: after an outage the longest of the compared logs leads
	refuseOlderNodes      = true // N13: a node below the feature level of the site cannot register
	ignoreStaleLogEnds    = true // N11: a log end counts only from the current process and the leaderless epoch
	compareAllThatAreBack = true // N4, R11: the longest log may be the last to be reported
	lostRelayedUsersStay  = true // D22: a wiped source would take away what it had copied from a third site
)
