//go:build !mutants

package fetcher

const (
	fenceAnswers              = true // R3, model A1: an answer of an old session, epoch or attempt is dropped
	readAsyncWhileRefused     = true // C5, F21: 952 and 953 stop the gate, not the data
	syncModeAtOnce            = true // C1, model G7: a parked consumer-style fetch gives way to a sync one
	freshnessFromSending      = true // C4, F19: never from receipt
	verifyBatchesAgain        = true // A26: CRC, continuity, epochs
	checkedByID               = true // F34: the answers of a divergence check that name a topic are about the topic of its id
	checkAnotherIncarnation   = true // R3: an answer of another run of the source than the adopted one leads to the check
	compareTails              = true // R11: the record where the common history ends is compared, epochs may have been counted again
	compareEpochHeads         = true // R11: a retry can make the last common batch equal, although a reused epoch began otherwise
	compareBatchEpochs        = true // R11: a retry can put the same batch at the same offset of a restored log, under another epoch
	clampStatedOffsets        = true // A26: a lying HW or log start counts only as far as it was shown
	oneSourceClusterForAll    = true // F34: bootstrap.servers that lead to another cluster are refused
	othersMustAgree           = true // F34: one broker whose metadata lags does not make a copy ORPHANED
	lowerEpochMustLast        = true // R3: one broker whose metadata lags does not make a copy DIVERGED after a restart
	askWhoAnswers             = true // F34: a connection to another cluster carries no command and no data
	shareTimeOfAddresses      = true // C8: a broker that answers nothing does not hide the others
	askPastIsolatedBroker     = true // C8: a node without a controller would keep new topics closed while it is cut off
	reportsOfAdoptedEpoch     = true // R3: a floor of another source epoch than the adopted one is not sent
	oldFetchIsAsync           = true // R14: below version 20 no source is told of our replicas
	destinationDecidesUnclean = true // R11: whether a mirror follows an unclean election is its own cluster's to say
	throttleReads             = true // F51: mirror.replication.throttled.rate
	throttleRecordsAlone      = true // F51: floors, and the evidence that answers them, are never held back
	listsNothingAboveFloor    = true // R14, F01: a plain source commits no more than the floor
	fenceSubscriptions        = true // R3: a response to an earlier subscription is dropped
	progressOfOneResponse     = true // C7: progress pairs the durable offset with the high watermark of the response that brought it
	fetchFromDurable          = true // R14: an ordinary fetch waits for all appends, because a source may count its offset as durable
	offsetsFollowAppends      = true // R8: a high watermark is not handed over while the records below it can still be refused
	streamReportsDurableFloor = true // R5: a stream reports the floor of the local replicas, never the offset that it has received
	confirmOneAppend          = true // R5: a reply makes only its own append durable, not everything received since
	renewOnlyConfirmed        = true // C4, F13: the claim of an idle partition is renewed only if the source names it as unchanged
	newEpochAfterAcceptedCut  = true // C14: a mirror of this log would append the new history to the one that was given up
	askBrokersInTurn          = true // R3: a source broker with stale metadata cannot hide an election
	lookForSuccessor          = true // R3: a silent or cut-off source leader leads to metadata requests, because acks at its successor wait
	askLeadersForEpochs       = true // R3: the metadata of Kafka before 2.4 has stale leader epochs during a reassignment
	distrustUnusedMetadata    = true // R3: a new local leader does not take a deposed source leader for a restored source
	actOnlyIfAdmitted         = true // C16: a second copy of the site would report floors and withdraw registrations in its name
	refusedCopyKeepsItsTopics = true // C16: the source of another pair at the same address lacks every topic
	successorNamesHolder      = true // C16: a deposed controller would lock its own site out until a restart
	rejoinComparesEpochStarts = true // C14: a restored log can have other records under the same epoch, and no checksum left to show it
	rejoinDoubtsShortSource   = true // C14: records that it has replaced would be dropped as shared, and not quarantined
	rejoinDoubtsSiblings      = true // C14: a restore replaces records of every partition, also where compaction hides that
	confirmOwnerOfSettings    = true // F34: the settings of a recreated topic would empty the last copy of the deleted one
	cycleWaits                = true // C11: two sites that copy each other could empty their logs at the same time
	copyYieldsToSyncPattern   = true // C11: a mirror of a copy would win a new topic, and its source would then acknowledge without this site
)
