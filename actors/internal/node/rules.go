//go:build !mutants

package node

const (
	poisonWholeVolume     = true // R12: when a volume fails one actor, all its actors stop
	rejoinAfterReconnect  = true // D7: lost pushes and reports are not repeated, so followers join again
	reconcileAfterGap     = true // D9: after a missed image update, every replica is told its role again
	startWithCurrentImage = true // I14: with a stale image a restarted broker would lead partitions that have moved
)
