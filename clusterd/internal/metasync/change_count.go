package metasync

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/shell"
)

// A restore that loses admin changes or offsets, but no record, leaves no trace in the logs. So a site with a witness
// stores a count that rises after such changes, and compares it with the witness's when it starts (V21). The witness gets
// the count only with the next beat, so the standby reads it too before it confirms a change.

const (
	changeCountKey      = "changes"
	changeCountInterval = time.Second
)

type changeCount struct {
	due     atomic.Bool  // something has changed since the count was last raised
	atStart int64        // written before the service counts as started
	beats   atomic.Int64 // see NoteBeats

	requested atomic.Int64 // calls of countChange
	raising   sync.Mutex
	covered   int64 // the calls that came before the last write; guarded by raising
}

func (s *Service) keepCountingChanges() {
	for s.env.WaitFor(changeCountInterval, s.ctx.Done()) == shell.TimedOut {
		if s.counted.due.Swap(false) {
			if s.countChange(s.ctx) != nil {
				s.counted.due.Store(true)
			}
		} else if s.counted.beats.Load() > s.store.get(changeCountKey).Beats {
			_ = s.store.update(s.ctx, edits{changeCountKey: s.counted.addBeats}) // a failed write is repeated at the next tick
		}
	}
}

// countChange raises the stored count. Calls that wait together share one write.
func (s *Service) countChange(ctx context.Context) error {
	c := &s.counted
	own := c.requested.Add(1)
	s.env.Lock(&c.raising)
	defer c.raising.Unlock()
	if c.covered >= own {
		return nil
	}
	waiting := c.requested.Load()
	err := s.store.update(ctx, edits{changeCountKey: func(saved *checkpoint) {
		saved.Changes++
		c.addBeats(saved)
	}})
	if err == nil {
		c.covered = waiting
	}
	return err
}

// LacksChangesOf reports whether a standby has read a higher count from an earlier run than this one began with.
func (s *Service) LacksChangesOf(report *standbyReport) bool {
	select {
	case <-s.started:
		return report.FeedId != s.head.feed && report.ChangeCount > s.counted.atStart
	default:
		return false
	}
}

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

// NoteBeats stores, within a second, how many beats the witness has confirmed. A later run that finds fewer there knows that
// the witness was restored (V4). It does not wait, because a site with a hung disk must go on writing beats.
func (n *Node) NoteBeats(confirmed int64) { n.Service().counted.beats.Store(confirmed) }

// StoredBeats returns that number. It is valid once CountChanges has succeeded.
func (n *Node) StoredBeats() int64 { return n.Service().store.get(changeCountKey).Beats }

func (c *changeCount) addBeats(saved *checkpoint) { saved.Beats = max(saved.Beats, c.beats.Load()) }
