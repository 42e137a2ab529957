package metasync

import (
	"context"
	"sync/atomic"
	"time"

	"lockstep/actors/shell"
)

// A restore that loses admin changes or offsets, but no record, leaves no trace in the logs. So a site with a witness
// stores a count that rises after such changes, and compares it with the witness's when it starts (V21).

const (
	changeCountKey      = "changes"
	changeCountInterval = time.Second
)

type changeCount struct {
	due     atomic.Bool // something has changed since the count was last raised
	atStart int64       // written before the service counts as started
}

func (s *Service) keepCountingChanges() {
	for s.env.WaitFor(changeCountInterval, s.ctx.Done()) == shell.TimedOut {
		if s.counted.due.Swap(false) && s.store.update(s.ctx, edits{changeCountKey: func(c *checkpoint) { c.Changes++ }}) != nil {
			s.counted.due.Store(true)
		}
	}
}

// NoteChange counts a change that the feed does not carry.
func (n *Node) NoteChange() { n.Service().counted.due.Store(true) }

// CountChanges returns the stored count as it was when this term began, and as it is now.
func (n *Node) CountChanges(ctx context.Context) (atStart, now int64, _ error) {
	s := n.Service()
	select {
	case <-s.started:
	default:
		if s.env.WaitFor(startPatience, s.started, ctx.Done()) != 0 {
			return 0, 0, errNotRunning
		}
	}
	if s.ctx.Err() != nil { // an earlier term began with a lower count
		return 0, 0, errNotRunning
	}
	return s.counted.atStart, s.store.get(changeCountKey).Changes, nil
}
