package mirror

import (
	"fmt"
	"time"

	"lockstep/actors/core"
)

// stallAfter is how long past its fetch wait a partition may go without a response before it is shown as stalled.
const stallAfter = 7 * time.Second

// describeStall withdraws a lag that is no longer current. SourceOffset keeps the last value that the source reported.
func (t *topic) describeStall(d *PartitionDescription, now core.Now) {
	l := &t.live[d.Partition]
	sinceMono, sinceWall := l.at, l.atWall
	if sinceMono == 0 {
		sinceMono, sinceWall = l.failedAt, l.failedWall
	}
	overdue := sinceMono != 0 && time.Duration(now.Mono-sinceMono) > l.progress.FetchWait+stallAfter
	if overdue || l.failedAt != 0 || t.Gone || t.Partitions[d.Partition].Broken {
		d.Lag = -1
	}
	// A SYNC topic has its own states for this, which follow the claim lease.
	if !overdue || t.fetchMode() == FetchOff || t.phase() != Async && t.phase() != CatchingUp {
		return
	}
	d.State = "STALLED"
	if !d.Failing {
		d.Failing, d.FailingSinceWall = true, sinceWall
	}
	if d.ErrorMessage == "" {
		d.ErrorMessage = fmt.Sprintf("nothing fetched since %s: check the source, the link to it and any bandwidth limit", instant(sinceWall))
	}
}
