package witness

import (
	"context"
	"fmt"

	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// A source that was restored without losing a record may still have lost admin changes and offsets. Its standby has them,
// so it must take over, and must not copy the older state first (V21).

// countChanges reads the site's counts for the comparison with the witness.
func (l *loop) countChanges(ctx context.Context, b *observation) (err error) {
	l.locked(func() { b.standbyHasMore = l.standbyHasMore })
	if l.Metadata != nil {
		b.changesAtStart, b.changes, err = l.Metadata.CountChanges(ctx)
	}
	if l.Metadata != nil && err == nil {
		b.storedBeats = l.Metadata.StoredBeats()
	}
	return err
}

// NoteStandbyHasMore says that the standby has read a higher count than this site began with. The change feed then waits
// for one more beat. The service may be nil.
func (s *Service) NoteStandbyHasMore() {
	if s == nil {
		return
	}
	s.locked(func() {
		if t := s.term; t != nil && !t.standbyHasMore {
			t.standbyHasMore, t.changesChecked = true, false
			shell.Signal(t.wake)
		}
	})
}

// compareWithStandby finds a restore that is too recent to show at the witness. It does so once, because the standby
// repeats its count until it has read the feed, also after an operator has chosen to continue from the backup.
func (l *loop) compareWithStandby(b observation, own orders.WitnessEntry) {
	h := &l.history
	if b.standbyHasMore && !h.comparedWithStandby && own.Source.IsSettled() && !b.next.Source.Alone && standbyShowsLostChanges {
		h.Behind, h.LostChanges = true, true
	}
	h.comparedWithStandby = b.standbyHasMore
}

// watchChanges follows the comparison. A standby that was restored too may have even less, so it is not waited for.
// Nor is one whose operator has given up its newer records, and so has chosen to continue from the backup.
func (l *loop) watchChanges(b observation) {
	h, standby := &l.history, b.peer.Destination
	accepted := h.StandbyDiverged && b.peer.Run != "" && standby.Follows() && !standby.Ahead
	h.Changes, h.LostChanges = b.changes, h.LostChanges && h.Behind && !b.peer.Restored && !accepted
	h.StandbyDiverged = h.LostChanges && (h.StandbyDiverged || standby.Ahead)
	l.locked(func() { l.changesChecked, l.lostChanges = b.standbyHasMore == l.standbyHasMore, h.LostChanges })
}

// WithholdsChanges says why the site's change feed must not be read for now, or returns "". The service may be nil.
func (s *Service) WithholdsChanges() (why string) {
	if s == nil || s.Store == nil {
		return ""
	}
	s.locked(func() {
		if s.term == nil || !s.term.changesChecked {
			why = fmt.Sprintf("cluster %s has yet to read the witness, to rule out that it was restored", s.Site.ID())
		} else if s.term.lostChanges {
			why = fmt.Sprintf("cluster %s was restored from a backup, and lacks settings or offsets that its standby has", s.Site.ID())
		}
	})
	return why
}
