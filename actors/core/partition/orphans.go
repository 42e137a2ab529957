package partition

import (
	"slices"
	"time"

	"lockstep/actors/core"
)

// A log can lose a transaction's marker without anybody noticing, for example if all disks of a site are restored and its
// etcd is not. The coordinator has completed that transaction, so no timeout ends it. A leader therefore asks about the
// transactions that were open when it took its role, for as long as they stay open (X25).

// AbortOrphans asks the performer to abort those of Open that no coordinator has, unless their producer writes from End on.
type AbortOrphans struct {
	Open []OpenTxn
	End  core.Offset
}

// OrphanCheckScheduled replaces the leader's next check. The zero value means none.
type OrphanCheckScheduled struct{ Check orphanCheck }

type orphanCheck struct {
	Before   core.Offset // the log end when the leader took its role
	Due      int64
	Interval int64
}

func (AbortOrphans) isEffect()           {}
func (OrphanCheckScheduled) isEvent()    {}
func (OrphanCheckScheduled) isVolatile() {}

// Most transactions end before the first check. The interval then doubles, because others stay open for minutes.
const (
	firstOrphanInterval = int64(5 * time.Second)
	maxOrphanInterval   = int64(5 * time.Minute)
)

// watchOpenTransactions runs when a leader takes a role.
func (d *decision) watchOpenTransactions() {
	if d.s.role == Writable && len(d.s.txns.Open) > 0 && leaderLooksForOrphans {
		d.scheduleOrphanCheck(d.s.leo, firstOrphanInterval)
	}
}

func (d *decision) scheduleOrphanCheck(before core.Offset, interval int64) {
	due := d.now.Mono + interval
	d.emit(OrphanCheckScheduled{Check: orphanCheck{Before: before, Due: due, Interval: interval}})
	d.early(ArmTimer{At: due})
}

func (d *decision) checkOrphans() {
	s, check := &d.s, d.s.orphanCheck
	if check.Due == 0 || d.now.Mono < check.Due {
		return
	}
	open := slices.DeleteFunc(slices.Clone(s.txns.Open), func(t OpenTxn) bool { return t.First >= check.Before })
	if closed, _ := s.closedForMarkers(); closed || !s.leading() || len(open) == 0 {
		d.emit(OrphanCheckScheduled{})
		return
	}
	d.late(AbortOrphans{Open: open, End: s.leo})
	d.scheduleOrphanCheck(check.Before, min(2*check.Interval, maxOrphanInterval))
}
