//go:build !mutants

package transaction

const (
	announceOffsets          = true // X3: a mirror knows that an open transaction has offsets before the producer does
	markersCarryOffsets      = true // X5: a commit that reaches a mirror brings its group offsets
	largeOffsetsGoFirst      = true // X6: no marker decides a commit at a mirror before its offsets are there
	markerDecidesAll         = true // X10: a marker in one partition ends the transaction in the others
	openWithOffsetsAborts    = true // X10: an undecided transaction has left its offsets at the source
	incompleteCopyAborts     = true // X11: a transaction is not committed where records or its name may be missing
	inheritedKeepsOutcome    = true // X12: partitions that move later get the outcome of those that moved first
	displacedTransactionEnds = true // X12: a topic that did not move with the later transaction would stay unstable for good
	inheritedStaysCovered    = true // X13: an inherited transaction takes nothing that the next move would leave behind
	ownMarkersComeFirst      = true // X13: nor a partition in which a failback's abort may still arrive
	emptyAbortRenewsProducer = true // X13: a producer that only aborts after an error would never get an id that can write
	successorEndsInherited   = true // X14: a new producer of the id ends what the old one left open
	namedAtHandover          = true // X18: a switchover does not abort a transaction only because it began before the topic was SYNC
	announcePartial          = true // X22: a mirror knows that a transaction has an unprotected topic before a record is written there
	nameTakenOver            = true // X22: begin records name the topics that have been taken over and have no SYNC mirror yet
	partialCopyAborts        = true // X22: a destination does not commit the part of a transaction that it has
	splitByHandoverAborts    = true // X22: nor the part that a switchover of some topics brings
	noWritesBesideMovedPart  = true // X22: the source starts no partition in a transaction that another site may commit without it
	noCommitBesideMovedPart  = true // X22: the topics that stay would show a transaction that the other site has aborted
	fenceSurvivesMove        = true // X23: a producer that was replaced at another site gets no new epoch here
	newerProducerReplacesOwn = true // X23: nor does one of this site that was replaced while the topics were away
	numbersFollowInherited   = true // X23: the order of an id's producers does not depend on the clocks of two sites
	newEpochIsMirrored       = true // X28: a producer stays fenced although its successor has written nothing yet
	movedOffsetsAbort        = true // X20: after a move and a move back, the commit would succeed without its offsets
	movedProducerNeedsEpoch  = true // X32: the new writer would take the commit of a transaction at the old one for a repeat
	unloggedIsAnnounced      = true // X32: after a move, the commit of a transaction that the mirror never saw would succeed
	everyIDHasACarrier       = true // X31: no log would name the successor of a producer that commits only offsets
	onlyLatestIsNamed        = true // X31: the note of an outdated record would abort the transaction that has come back
	noEpochAtFormerWriter    = true // X28: the new writer would not learn of it
	namedAfterRegistration   = true // X29: a failover of a protected pair does not abort a transaction that began during a release
	heirSkipsFirstEpoch      = true // X14: Flink stops looking for leftover transactions at the first id with epoch 0

	answerOnlyDurable        = true // D25: what a client or a partition is told of a transaction is on the control majority
	answerWhenEnded          = true // C12, F30: EndTxn succeeds when every marker is committed, behind every gate
	commitProgressLast       = true // C12: a failover must not keep the offsets of a transaction whose output it aborts
	failInterruptedCommit    = true // C12: a commit that a failover may have aborted is never acknowledged
	resumePrepared           = true // T10: what is decided is finished after a restart
	fenceOlderEpochs         = true // T14, KIP-98: one producer at a time writes under a transactional id
	requireOwnProducer       = true // C13, F49: a transactional id has one producer id, of this cluster
	bumpAtFence              = true // T14: who is aborted by time or by a successor cannot write on
	retryOfOwnEnd            = true // T14: only the end of its own transaction gives a producer another epoch
	successorsLast           = true // T14: an end is answered before a successor that waits for it moves on
	boundShards              = true // I61: ids and open transactions are bounded per shard
	abortOpenAtHandover      = true // C8: what is open when a topic moves is aborted, else nothing would move
	replacedEndsWithItsAbort = true // X23: the record of a replaced producer would fence its successor from the other cluster
	offsetsAwaitLeaders      = true // R12: a restored leader would lower the offsets of a commit that was just acknowledged
)
