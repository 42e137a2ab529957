//go:build !mutants

package group

const (
	highestRevisionWins = true // X16: an old marker does not undo a later commit or rewind
	noEarlyStart        = true // X17: a copied offset of a transaction is not stable before the move

	dropMembersOnMove        = true // X19: members from before a move join again
	silentMembersBlockNoCopy = true // X19: the sessions of consumers that have moved away would keep their offsets from a new copy
	offsetsMoveWithTopics    = true // X20: a former writer's offsets follow the new writer's, also when those are deleted
	asyncCopyKeepsMark       = true // X21: an offset that was copied as ASYNC would look stable at a former writer
	noStartAtFormerWriter    = true // X21: the offset of a transaction is not stable at a site that was superseded

	answerOnlyDurable     = true // D25: a commit, a generation, an assignment is answered at quorum durability
	neverReuseGeneration  = true // D25: a generation is journaled before anybody is told its number
	keepMembersOnRestart  = true // D25: a stable group survives a restart without a rebalance
	boundGroups           = true // I61: what members say and commit is bounded per shard
	ageByUptime           = true // D1: offsets expire by the time the shard has lived, not by the wall clock
	keepSubscribedOffsets = true // G5, compat-G05: what a member subscribes to does not expire
	keepGroupsInUse       = true // G4: a group with members is not deleted
	fenceMemberEpochs     = true // K848, KIP-848: a member acts only on the epoch it was told
	waitForRevocation     = true // K848, KIP-848: a member stays on its epoch until it has given up what it is to
	waitForRelease        = true // K848, KIP-848: a partition is given to nobody while another has it
	matchTopicID          = true // F34: offsets belong to the topic's id, not to its name
	pendingUntilTheEnd    = true // T13: offsets of a transaction count with its records, and are unstable until then

	neverRewindLiveGroups   = true // D22: a mirror never rewinds a group that has members here
	rewindAfterRejoin       = true // D22: members from before a topic became a copy again do not keep a rewind from coming back
	keepMirroredOffsets     = true // D22: a copied offset does not expire while the source has it
	offsetsFollowTruncation = true // D22: no offset stays beyond the point where its log is cut
	revisionsOutrankMarkers = true // X7: a commit after a takeover is newer than every marker in the logs, whatever the clocks say
	cutAbortsItsReaders     = true // R12: a transaction that has read lost records would commit with a lower offset than it sent
)
