//go:build !mutants

package front

// The rules of docs/internals/protocol-rules.md that stand in the front. Those about offsets, gates and claims stand in the cores.
const (
	passAcksAll               = true // R1: the partition learns that the producer waits for all replicas
	answerBeforeClientGivesUp = true // R10: at 90 % of timeoutMs, so that the client hears the reason
	abortCoversFirstBatch     = true // I66: a consumer would take the rest of a partly deleted, aborted batch for committed
	denyUnregistered          = true // C1, F47: a report of a stranger is denied per partition
	tellPropagatingApart      = true // C1: known to the ledger and not applied here is 953, not 952
	mirrorsAloneReadAboveHW   = true // C1: everybody else is bounded by HW or LSO
	reportersActForTheCluster = true // C1, F47: a report of a principal without CLUSTER_ACTION is no report, and its fetch is refused
	listsOfOpenConnections    = true // R14, F07: what a plain peer left on an ended connection is old
	plainOneAtATime           = true // C3: what a peer without numbers left on an ended connection is dropped
	waitForShown              = true // I14: whoever reads after an ack finds the record
	deposedLeaderRefuses      = true // I14: the log end of a former leader is below what consumers have read
	streamsNeedFloors         = true // R14: the offsets of a stream are not durable, so replica lists do not count there
	streamsReauthorize        = true // F47: a stream ends when its principal loses the right to act for the mirror
	confirmOnlyUnchanged      = true // C4: evidence covers an idle partition only while its leader, log and gates are those of its last entry
	forwardedKeepsAuthorizer  = true // F47: a controller allows no forwarded request that the client's own node would deny
	respondWithinTerm         = true // N7: a forwarded request gets its response only if the term outlasted its handler
	deposedLeaderEndsNoEpoch  = true // N6: the short log of a deposed leader does not make a mirror truncate or diverge
	movedMembersJoinAgain     = true // V16: a member that comes from the other site of a mirror is told to join again
	otherDataIsRefused        = true // C5: the source ignores such floors, so without a refusal the mirror would never register again
	replacedRegistrationEnds  = true // C5: a restored mirror would hold up the acks, and its metadata sync, until its demotion timeout
)
