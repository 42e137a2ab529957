//go:build !mutants

package partition

// Each constant is one rule of the data plane; rules_gen.go can switch one off for a test.
const (
	beginNamesTransaction          = true // X2: a mirror learns from the log whose transaction is open
	fenceOutlivesPurge             = true // X30: a copy that starts after a purge must know the latest producers
	beginOutlivesPurge             = true // X2: also if the log was purged up to that transaction
	orphanMarkerSparesLaterBatches = true // X25: the abort of a transaction whose marker was lost does not hit the next one
	leaderLooksForOrphans          = true // X25: a marker can be lost without an unclean election, and so can the request to abort
	ownTransactionIsNoOrphan       = true // X25: the abort is meant for an inherited transaction of the same producer
	markerRepeatsByNumber          = true // X4: the marker of an earlier transaction does not stand for one that carries offsets
	notesFollowTheLog              = true // X8: a truncated marker no longer decides its transaction
	inheritedOnlyEnds              = true // X13: a transaction from before a takeover takes only its heir's marker, and no batch after a gap
	inheritedKeepsSequences        = true // X13: a batch of such a transaction that is retried after the move is not stored twice
	switchoverKeepsOpen            = true // X18: a planned move leaves open what a failover would leave open
	idleLogStaysAsItIs             = true // C9: a move appends nothing unless a transaction has to end
	deferredResetCounts            = true // C13: producers are reset from the takeover on, also before the marker is written

	confirmPastLastOffset         = true // R1, F02: success needs HW >= last offset + 1
	requireAdoptedEpoch           = true // R3, A1: an answer of another source epoch is not appended
	requireAdoptedIncarnation     = true // R3: nor one of a source that was started from a copy since, and counts the same epoch
	requireCurrentSession         = true // R3, A1: nor one asked in an older session
	refuseLowerSourceEpoch        = true // R3: a source whose epoch goes back is not our source
	dropWhatNobodyCompared        = true // R8: records below the source's log start and above our HW are not committed here
	standAsTheLeader              = true // R3: a follower stands under the source epoch its leader stands under
	askAboutWholeLog              = true // R3: a divergence check is about the log as it is, not as far as it was released
	realignFollowersEachTerm      = true // R4, F05: followers truncate too before their LEOs count
	reportOnlyDurable             = true // R5, F08, P3: a report is what the disk has
	failWaitersOnStepDown         = true // R6, F54
	duplicateWaitsForOriginal     = true // R7, F27: the retry is as safe as the first try
	alignBeforeHW                 = true // R8, F09, KAFKA-14704: a follower shows the leader's HW only after it has cut what the leader cut
	obeyAdmission                 = true // R9, F28: refuse before append
	weakNeedsAdmission            = true // C11, F36: acks=1 is not granted before it is known what gates
	keepBelowSourceHW             = true // R11, P8: never cut what the source had committed
	keepBelowFloorUnlessClean     = true // R11, P7: below R only if the source's lineage is clean
	followSourceStart             = true // R2, F52: behind the source's retention we begin anew, as another incarnation
	deleteCommittedOnly           = true // F52: what is not committed is not deleted, whoever asks for it
	cleanCommittedOnly            = true // F52, R03: what is not committed is not compacted, whoever asks for it
	aCutEndsCleaning              = true // F52: what a pass would write stands for records that are not there any more
	aCutTakesWhatWasHidden        = true // F52: an older record went for a newer one: where that one is cut, both are copied again
	cutOfCompactedCopyIsWhole     = true // F52: a copy of a compacted log would lack the keys whose newest records are cut
	cutsGoAroundEmpties           = true // F52, R5: whoever is in sync does not give up what is committed for an empty batch behind it
	newestIsCommitted             = true // F52, T06: what may be cut is not what is left of a producer
	anewWhereNothingIsCommon      = true // F52: a follower whose common history ends at our log start begins anew there
	followLogStart                = true // F52: what the leader, or the source, has deleted is deleted here
	producersOutliveTheirLog      = true // T06: deleted batches are still those that a retry repeats
	openProducersStay             = true // T05: whose transaction is open is not forgotten
	highestProducerStays          = true // T05, C13: ids are handed out above the highest of the log
	forgetCommittedOnly           = true // T05: what may be cut, or is still on its way, is not forgotten
	followCleanLineage            = true // R11, P6: a clean source may cut us, else we are spuriously DIVERGED
	anEpochNeverShrinks           = true // R11, R12: a source that is shorter in the same epoch is another copy of it
	anotherRecordDiverges         = true // R11: another record under the same epoch is another copy of the source
	quarantineBeforeTruncation    = true // R11, F43
	unclaimBeforeTruncation       = true // R11: a report that follows the truncation is lost in a crash, and the claim would stand
	answerForgottenCuts           = true // R11: whoever waits for a cut that will not happen asks again
	requireNewEpochToLead         = true // R12, P1: a restart in place is a new epoch
	countWeakAcks                 = true // R13
	obeyWeakAcks                  = true // R13: the topic says what acks=0 and 1 meet while it is gated
	operatorMayAccept             = true // R11: a diverged copy follows its source when an operator says so, and not before
	fenceOldSessions              = true // C9: after the fence no older answer is appended
	lastMirrorEpochOnce           = true // C9: LME is written once per mirroring
	producersFollowTheLog         = true // C13: truncation rolls producer state back
	resetDropsProducers           = true // C13: MIRROR_PID_RESET drops what could collide
	resetKeepsIdempotent          = true // C13: dedup survives a failover from an armed mirror
	transactionsFollowTheLog      = true // C13: truncation opens again what it cut the end of
	markerBelowHW                 = true // T09: a transaction has ended when its marker is committed, not when it is appended
	markersAreIdempotent          = true // T16: an end that is told again is one end
	requireOpenTransaction        = true // T22, KIP-890: a late batch of an ended transaction opens no other
	markersPassTheFence           = true // C12: what was decided before the fence is finished
	abortOpenAtStopping           = true // C9: nobody else will end what the source left open
	mirrorsAreReadOnly            = true // F37: only the source writes
	openingAsksToWait             = true // C8: a client that moves early keeps its records
	fenceRefusesProduce           = true // C8: a topic that moves takes no batch, whatever its acks
	journalMirrorHW               = true // R8: a restart without the source must not hide records that consumers have seen
	raiseEpochAboveSource         = true // D23, E08: consumers must not see epochs above ours
	rejoinLimitsEpochs            = true // C14: epochs counted after two clusters parted are not shared history
	rejoinOnce                    = true // C14: what was copied after a rejoin is not truncated again
	rejoinKeepsLateWrites         = true // C14: writes that raced with the start are not truncated
	rejoinKeepsSharedRecords      = true // C14: a source that lost shared records does not destroy their last copy
	followersRejoin               = true // C14: a follower that missed the truncation repeats it
	rejoinFailsWaiters            = true // C14: a truncated batch is never acknowledged
	recopyDroppedHead             = true // C14: a former source's log start must not reach the writer
	recopyCompacted               = true // C14: nor may what it compacted under settings that the writer does not have
	recopyWithoutReplacements     = true // C14: a restored source has the old values that a compacted copy was never sent
	forgetUnverifiableEpochs      = true // C14: a restored site may have begun a reused epoch earlier than its new source
	recopyAfterSourceMoved        = true // C14: nor may it survive at a third site that followed the former source
	blankClaimedCopyDiverges      = true // R11: the standby would give up its claim, and not take over from the restored source
	emptiedCopyDoubtsRefill       = true // R11: it would claim the new records of a restored source at offsets that have expired here
	blankCopyFollowsAcceptedLoss  = true // R11: an empty copy would skip the records that refill the offsets below its start
	followersRecopy               = true // C14: a follower may have removed more than its leader, and may lead later
	rejoinEndsCleaning            = true // C14: a pass under the former source's settings stops at the rejoin
	mirrorRecopiesMissedRemovals  = true // R15: a mirror that missed a tombstone would keep the deleted key
	replicaRecopiesMissedRemovals = true // R15: so would a replica that was restored from a backup
	recopyBehindOldLeader         = true // R15: during a rolling upgrade, the leader may state no removals
	appendChecksRemovals          = true // R15: the source can remove a tombstone between two fetches
	cutOnlyWhatWasListed          = true // C14, R11: consent does not cover records that the operator was not shown
	listRecordsBeforeAGap         = true // C14: they go to quarantine too, and the source cannot show that it ever had them
	incompleteCopyCutsNothing     = true // R11: a source that is still copying a log lacks committed records
	refillingCopyEndsNoEpoch      = true // R11: a mirror of a copy that is copied again would become DIVERGED
	keepBelowShownHW              = true // R11: a mirror shows only what its source had committed
	gapProvesNoCleanup            = true // R11: a source that lost its data may have skipped our records without ever having had them
	keepUnlessSourceContinues     = true // R11: after a restore, a replica that lacks acknowledged records looks like the winner of a clean election
	keepUnverifiedTail            = true // R11: a restored source may have written and compacted other records at the same offsets
	markAbandonedHistory          = true // R11: a follower that is away cannot tell abandoned records by their epoch
	aLeaderKeepsWhatItWrote       = true // R11: no election explains a loss at the replica that wrote the records
	lowerOffsetsAfterLoss         = true // R12: a group beyond the end of a shortened log would skip the next records
	verificationGuard             = true // N3: a verified batch can arrive after the marker that ended its transaction
	fenceOldCoordinators          = true // N3: a delayed marker of a former coordinator would end the next transaction
	recopyAfterRelayChanged       = true // C14: a source that is a copy may have given up the records that replaced the compacted ones
)
