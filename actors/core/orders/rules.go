//go:build !mutants

package orders

const (
	checkLedgerForEvidence    = true // C4: a release ends evidence before any leader hears of it
	lostCountEndsTrust        = true // V4: a site that restarts at a restored witness would decide although the other has done so
	crashMayLoseRecords       = true // R12: after all disks have lost their last writes, a group would skip the next records
	orphansWaitForContact     = true // X25: a restored site would write a marker at an offset that its successor has used
	checkEpochForEvidence     = true // C4: only the leader of the newest epoch gives evidence
	onlyWriterGivesEvidence   = true // C4, C8: a source that has handed a topic over names its successor and renews no claim
	readsStayInTheirTerm      = true // R4: a follower would copy batches that its leader has just truncated
	raiseEpochAfterPanic      = true // R12: a restarted replica leads only in a new epoch
	mirrorsForgetTheirHW      = true // R8: a mirror's log can be truncated, so it inherits no high watermark
	lossLowersHW              = true // R12: after an accepted loss, the old high watermark covers other records
	groupsRereadRestoredTail  = true // R12: offsets copied from the source say nothing about records that the log had given up
	bringBackOnlyCurrent      = true // F34: a stale image does not recreate a deleted partition
	retentionWaitsForMirrors  = true // F52: retention keeps what a registered mirror has not copied
	compactionWaitsForMirrors = true // F52: so does compaction
	tombstonesWaitForReplicas = true // F52: a tombstone stays until every replica has it
	cleanedIsNotCompared      = true // R11: compaction on one side is not divergence
	viewsIncludeAcks          = true // I14: a read that follows an ack waits for the acknowledged record

	postponeOnlyCommitted = true // C9: a topic opens only when every record of its logs is committed
	postponeNoTransaction = true // C9: the stop ends the transactions that are open
	postponeOnlyWholeLogs = true // R12: group offsets beyond a lost tail are lowered at the takeover
	gatesEndPostponement  = true // C2: a registration waits until every leader applies its gate

	loneMirrorStatesNoFloor = true // N4: below its minimum ISR a lone destination leader states no floor, whatever was pinned
	incarnationOfLeader     = true // N12: the incarnation in the control log is restored with it

	witnessComparesBoth      = true // V1: a write fails if the other site has written since it was read
	releasedPatternsAreAlone = true // V2: new topics of a released mirror accept writes at once
	ungatedTopicsAreAlone    = true // V2: so do released topics and those that the mirror has not registered
	thirdWriterIsAlone       = true // V2: a third cluster that has taken a topic over does not wait for the mirror
	onlyTrustIsInherited     = true // V20: a restart must not forget that the witness has lost data
	resumeNeedsSameHistory   = true // V20: an entry that does not fit the journal shows that one of them comes from a backup
	sourceJudgedSamePatterns = true // V2: the source's bit covers only the patterns that it knew
	lostBeatEndsTrust        = true // V4: a witness that lost a beat may have lost a decision
	overwrittenBeatIsNotLost = true // C16: a copy that starts beside the standby must not end its automatic failover
	lostBeatWarnsOperator    = true // V10: a site that saw the witness lose a beat does not believe it for an operator either
	trustNeedsPeerBeat       = true // V4: an entry from before the series may come from a backup
	witnessRemembersClaim    = true // V8: a destination that was restored from a backup cannot tell by itself
	actOnlyWhenConfirmed     = true // V5: a write that timed out may have failed
	onlyOneSiteAlone         = true // V5: a release and a failover exclude each other
	onlyOwnPairIsEvidence    = true // V17: the entry of another pair says nothing about this source
	keepOtherPairsEntry      = true // V17: overwriting it would switch off the automatic failover of that pair
	displacedStandbyStays    = true // C16: the source may have acknowledged records on the word of another copy

	aloneOutlastsARestart       = true // V18: a site that was restored would withdraw a release or a failover that it no longer knows of
	olderJournalIsBehind        = true // V21: the other site may have become SYNC since the backup, and taken over
	laterRoleIsBehind           = true // V21: a site restored to an earlier time as the writer would acknowledge records alone
	nextRoleIsNotBehind         = true // V21: a new writer that deleted its topics and restarted would count as restored, and no site would write
	restoredStandbyIsReleased   = true // V21: the writes would wait for an operator if its rejoin needs one
	shorterLogIsBehind          = true // V21: the standby has acknowledged records that this site has lost
	waitingRecordsDoNotCount    = true // V21: producers can fill the lost offsets before the site has compared its log
	behindSiteDoesNotRelease    = true // V21: it would acknowledge other records at their offsets
	unclearedSiteRefusesWrites  = true // V21: a backup from a time when the site was alone would be a second writer
	partialRejoinIsNoStandby    = true // V21: clients of a restored writer would get acknowledgements for a new topic of the pair
	aloneUntilConfirmed         = true // V41: a source stays alone until its standby has the changes that it acknowledged alone
	unconfirmedOutlivesRun      = true // V41: a writer that restarts as the other site rejoins would allow a failover without its admin changes
	formerStandbyIsOwing        = true // V41: a writer that restarts before its first entry as one would forget that it acted alone
	switchoverIsNotReady        = true // V24: a source that has handed a topic over does not take it back if the standby is lost
	forcedFailoverClosesSource  = true // V25: clients would write to both sites
	aloneFirstOutlastsWitness   = true // V25: the loss of the witness is one reason to force a failover
	gatedTopicsMustBeSelected   = true // C18: a standby that has lost a topic and its pattern would take over without it
	lostChangesAreBehind        = true // V21: a restored source would undo acknowledged admin changes and offsets at both sites
	holdAdminResponses          = true // V40: with a witness, an admin change is acknowledged only once the standby has it
	settingsNeedSettledSource   = true // V42: retention by an outdated setting would delete acknowledged records
	readyNeedsSettledSource     = true // V42: a takeover before the source is settled may suspend retention
	distrustRestoredSource      = true // V45: nothing is copied from a restarted source until its logs are confirmed
	lowerEpochIsDoubted         = true // V45: the settings of a backup would arrive before the fetchers have compared the logs
	loneTimeOutdatesSourceEntry = true // V8: a source that writes no beats would still count as settled after it has acted alone
	behindSiteIsNoStandby       = true // V21: a rejoin may have missed a topic that the backup does not show as the pair's
	forgottenHandoverIsBehind   = true // V21: a source that was restored to the middle of a switchover would serve beside its successor
	partialWriterWasStandby     = true // V21: the writer could not release a standby whose backup has a topic that it had taken over
	knownHandoverAllowsRelease  = true // V3: the loss of the standby during a switchover would stop the writes of the remaining topics
	switchoverMayHaveHappened   = true // V24: a source that is restored before its beat shows the handover would release its successor
)
