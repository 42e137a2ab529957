//go:build !mutants

package witness

const (
	releaseBlockedGates          = true // V6: a destination that reports but stores nothing is released too
	hungStandbyIsReleased        = true // V6: it goes on reporting for idle topics, while new topics and admin changes wait
	commandOutwaitsReadiness     = true // V10: the other site would say "ready" after the command has ended that
	failoverNeedsQuiet           = true // V7: a source that writes to the witness is alive, and wins when only the link is down
	blindTimeDoesNotCount        = true // V7: a site that could not write may have missed the other's beats
	vouchOnlyIfFollowed          = true // V15: a write to the witness keeps the listener open only until the destination takes over
	seenFailoverClosesListener   = true // V15: clients would stay at a site that acknowledges nothing, until the timeout
	secondCopyDoesNotWrite       = true // C16: its beats would replace those of the site itself
	shorterCopyStays             = true // V8: disks that went back without the journal lack acknowledged records
	resumeOnlyIfReady            = true // V20: a restart must not make up for evidence that the earlier run lacked
	otherDefaultsUnsettle        = true // V41: the standby would clean by the retention that the source had before its restart
	unwrittenBeatsUnsettle       = true // V41: a site also acknowledges changes alone while it cannot write to the witness
	undeletedTopicIsBehind       = true // V21: the site has lost an acknowledged deletion
	laterStandbyTakesPrecedence  = true // V21: the site that was the standby last has taken over since, whatever the witness has lost
	turnedOffSiteAsksPeer        = true // V21: without its witness a restored site would serve beside the writer
	loneWriterAsksPeer           = true // V21: a site that could not reach the witness during a switchover has no record of it there
	newerEpochShowsRestore       = true // V21: a restored witness would let a restored writer serve beside its successor
	restartedSourceAsksPeer      = true // V20: a witness that was restored can hide a takeover from a source that has restarted
	formerStandbyDoesNotRelease  = true // V20: its own entry shows a switchover that the entry of the other site has missed
	listenerAsksPeer             = true // V20: that source would also open its service listener
	patternsWaitForTakeover      = true // V8: a change that the source cannot confirm would cancel the failover that is due
	successorShowsRestore        = true // V21: a site that has replaced its mirror since the backup would acknowledge alone
	backupBeforePairingIsBehind  = true // V21: a site without gates would acknowledge records beside the one that has taken over
	wipedSourceIsBehind          = true // V21: an empty source would acknowledge records alone, once a client has created its topic there again
	standbyShowsRecentRestore    = true // V21: a source that has lost its last second would release the standby, and use an acknowledged offset again
	standbyShowsLostChanges      = true // V21: the witness learns of a change only with the next beat
	slowStartKeepsDoubt          = true // V21: a restored site whose controller is slow would acknowledge alone
	wipedSourceServesNoChanges   = true // V21: a standby without topics would lose its ACLs, and not take over
	handoverKeepsGate            = true // V23: a release would leave each site with some of the topics
	stalledHandoverFailsOver     = true // V23: the source still writes to the witness, so no other rule would move the rest
	handoverEndsReadiness        = true // V24: the loss of the standby would stop the writes before the next beat says so
	standbyFinishesSwitchover    = true // V24: one service listener is open, so the topics at the other site would get no writes
	finishWhileSettling          = true // V24: the moved topics would wait for the last one, and the last one for them
	lateReportsDoNotCount        = true // V15: a report that was delayed says nothing of the destination now
	heldReportsDoNotReopen       = true // V15: a former writer would refuse the sequence numbers that its producers have reached elsewhere
	unfitSourceIsReplaced        = true // V30: it goes on writing to the witness, so it never counts as lost
	unfitSourceKeepsGate         = true // V30: a source whose own disk holds up the reports must not release the standby that would replace it
	releaseOutlastsNodeLease     = true // V30: a source that has lost most of its nodes would release the standby before it notices
	evidenceShowsFitness         = true // V30: a source that has only lost the witness is not replaced
	restartLoopIsUnfit           = true // V30: the beats of a process that never stays up do not count
	unfitTakeoversAreBounded     = true // V31: trouble that follows the clients would move them back and forth for ever
	closedWithoutController      = true // V32: nobody else would tell such a node of a takeover
	unfitSourceCloses            = true // V32: clients that stay connected to it would not move to the standby
	suspensionStopsDecisions     = true // V33: an operator relies on it during maintenance
	emptyMirrorHearsTheFeed      = true // V44: a source that responds is not replaced because the mirror has no partition to ask it for
	emptySourceHearsTheFeed      = true // V44: an isolated source would keep its service listener open after the takeover
	heldHeartbeatDoesNotReopen   = true // V44: it would open that listener again for one heartbeat that a link had held
	emptySwitchoverNeedsSource   = true // V44: a switchover would open a second service listener
	emptyMoveAwaitsEndOfPatterns = true // V44: both sites would forget their takeovers, and neither would serve or follow
	standbyDropsEndedPatterns    = true // V44: after the next takeover they would close new topics, and no release would be allowed
	rejoinEndsTakeoverNews       = true // V44: while the witness is down, a site would take patterns again after its own takeover
	emptySourceYieldsFirst       = true // V44: without the patterns it would acknowledge a first topic that the new writer never gets
	emptyTakeoverIsRecorded      = true // V44: no topic shows which site takes the writes
	witnessRecallsRelease        = true // V18: a restored log would give up as unacknowledged what the site acknowledged alone after the backup
	handedOverSiteStaysClosed    = true // V23: a release would open its new topics and its service listener beside the writer
	switchoverIsAnnounced        = true // V24: a request that is under way when the standby is lost would stop the writes of a source that showed ready
	switchoverWaitsForLeftovers  = true // C17: a topic that the writer has deleted would come back
	peerWriterBlocksTakeover     = true // V26: a takeover from a third site asks no witness, and would give the pair two writers
	silentPeerMayWrite           = true // V26: a site that is cut off from its peer would open a second service listener
	unreadWitnessAsksPeer        = true // V26: a site that is cut off would take topics back from a third one while its standby takes over
	lostEntryAsksPeer            = true // V26: an emptied or restored witness hides a writer that no longer writes to it
	standbyLeavesThirdSite       = true // V26: the pair's writer would go on accepting that topic's records
)
