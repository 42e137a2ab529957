//go:build !mutants

package metasync

const (
	mirrorsSwitchTogether        = true // X9: one command that moves two mirrors would abort a transaction that is open in both
	topicsOpenTogether           = true // X9: a transaction is resolved from the final logs of all its topics
	offsetsAloneWait             = true // X26: a commit without records succeeds only when the SYNC mirrors have its offsets
	noCommitDuringHandOver       = true // X27: no offset is acknowledged that the final copy of a switchover may have missed
	handOverLastsUntilOpen       = true // X27: a new writer can stall between its final copy and the opening of its topics
	silenceEndsNoHandOver        = true // X27: a mirror that is cut off in a switchover may open without its final read
	thirdSiteMissesNoPolicy      = true // X27: a third site's final read can miss a user, an ACL or a quota that the standby has confirmed
	thirdSiteMissesNoChange      = true // X27: the confirmation of the standby does not show that a third site has a change
	undecidedTopicsWait          = true // X9: however long that takes, unless an operator forces it
	deletedOffsetsStayDeleted    = true // X24: a commit marker does not bring back an offset that the source has deleted
	offsetsOutliveRestoredSource = true // X16: a commit whose records are here keeps its offsets, although the source has lost both
	resolveBeforeOpening         = true // X10, X12: the coordinators take over the source's transactions

	offsetsReachTheFloor           = true // X26: a standby would confirm an offset that it has lowered to its high watermark
	limitOffsetsToCopy             = true // D22: a copied offset never points beyond the end of the copy
	offsetsAwaitMovedSource        = true // D22: a group would skip the records that only the source's former log had
	copyBeforeOpening              = true // D22: a topic becomes writable only after its final metadata is stored
	followBrokerDefaults           = true // D22: settings that delete or refuse data follow the source even where it inherits them
	noCleanupOnStaleSettings       = true // D22: retention and compaction wait for settings that the source has confirmed
	confirmedSettingsOnEveryNode   = true // D22: a node cleans only with the settings that the controller has confirmed
	finalOffsetsWithinCommittedLog = true // D22: the final offsets are fitted to a log end that no election can lower
	finalReadReconnects            = true // D22: a read that hangs would keep a switchover from the source's final offsets
	finalReadSkipsACopy            = true // D22: a former source that copies another writer has that writer's offsets
	feedSendsConsistentACLs        = true // D22: the ACLs that a feed has sent are those that the source had at one moment

	confirmOnlyWhatIsStored   = true // V40: the standby confirms a change only when a failover would keep it
	rejoinFailsHeldChanges    = true // V40: a later release would acknowledge a change that the new writer has undone
	changesWaitForFailback    = true // V40: the failback mirror of a pair with a witness fails over without --force
	rewindsWaitForStandby     = true // V40: a group would skip records if a failover lost its first or a lower offset
	lateChangesFail           = true // V40: a change that has waited for a controller would stay at the new standby
	doubtReachesCopies        = true // V45: a copy of a restored copy would clean by the settings of the backup
	comparisonFollowsRestart  = true // V45: the fetches from before a restore would count as a comparison with the backup
	abortPrecedesFirstCopy    = true // X20: after a move back, a commit would succeed without its offsets
	undeletedIsUncompared     = true // V45: a deleted copy that resumes would be cleaned by the settings of the backup
	newControllerHoldsChanges = true // V40: the standby may have sent its reads of a switchover to the last controller
	newFeedNamesDeletions     = true // X20: a group that is deleted just after a restart would stay while any topic is not confirmed
	switchoverAwaitsDeletions = true // X20: a group that was deleted just before a restart would move with its topic
	deletionsAwaitComparison  = true // X20: the backup of a source may be older than a group
	changesAreCountedFirst    = true // V21: a restore just after an acknowledged change would undo it at both sites
	restoredStandbyFollows    = true // V45: a topic from its own backup would keep it from copying passwords and ACLs
	suspendUnlessTrusted      = true // V42: cleanup goes on after a failover only if the witness shows that no acknowledged setting is missing
	resolvedOnlyOnce          = true // X12: a restart after some topics have opened would abort their open transactions
	lastDeletionIsHeld        = true // V40: a standby that still has its witness can take the deleted topic over
)
