//go:build !mutants

package node

const (
	poisonWholeVolume     = true // R12: when a volume fails one actor, all its actors stop
	rejoinAfterReconnect  = true // D7: lost pushes and reports are not repeated, so followers join again
	reconcileAfterGap     = true // D9: after a missed image update, every replica is told its role again
	startWithCurrentImage = true // I14: with a stale image a restarted broker would lead partitions that have moved

	postponeAfterCopying  = true // C9: the end that a fence reports includes the batches in flight
	journalPostponedFence = true // C9: a fetch response that arrives after the fence is refused
	leaderCallsFollowers  = true // C9: the first write after a takeover is confirmed by followers that postponed it

	rolesNeedRegistration  = true // N4: a new process neither leads nor follows until the controller has checked its volume
	markAfterTruncation    = true // N4: a rollback that restores a truncated tail is always detected
	failedMarkIsRetried    = true // N4: until the controller knows the mark, a rollback of more than one interval goes unnoticed
	fenceWithoutLease      = true // N6: without a lease, a leader gives no acks=0 or acks=1 and no latest offset
	withholdUnconfirmedEnd = true // N10: a new leader gives no latest offset until its high watermark has caught up
	dropLogsOfDeletedTopic = true // N8: a node that missed a deletion would keep the old records in a new topic with the same id
	removalsWaitForCopies  = true // R15: a mirror that starts again at every removal never catches up
	waitForLastLeader      = true // N4, R11: after a power loss, only the last leader may have what a mirror has confirmed
)
