package witness

import (
	"context"
	"fmt"

	"lockstep/actors/core"
)

// A source that was restored without losing a record may still have lost admin changes and offsets. Its standby has them,
// so it must take over, and must not copy the older state first (V21).

// countChanges reads the site's count for the comparison with the witness.
func (l *loop) countChanges(ctx context.Context, b *observation) (err error) {
	if l.Metadata != nil {
		b.changesAtStart, b.changes, err = l.Metadata.CountChanges(ctx)
	}
	return err
}

// notePurges counts deleted records as a change. Any node may have deleted them, so the controller looks at the log starts.
func (l *loop) notePurges(logStarts core.Offset) {
	if logStarts > l.history.logStarts && l.Metadata != nil {
		l.Metadata.NoteChange()
	}
	l.history.logStarts = logStarts
}

// watchChanges follows the comparison. A standby that was restored too may have even less, so it is not waited for.
// Nor is one whose operator has given up its newer records, and so has chosen to continue from the backup.
func (l *loop) watchChanges(b observation) {
	h, standby := &l.history, b.peer.Destination
	accepted := h.StandbyDiverged && b.peer.Run != "" && standby.Follows() && !standby.Ahead
	h.Changes, h.LostChanges = b.changes, h.LostChanges && h.Behind && !b.peer.Restored && !accepted
	h.StandbyDiverged = h.LostChanges && (h.StandbyDiverged || standby.Ahead)
	l.locked(func() { l.changesChecked, l.lostChanges = true, h.LostChanges })
}

// WithholdsChanges says why the site's change feed must not be read for now, or returns "". The service may be nil.
func (s *Service) WithholdsChanges() (why string) {
	if s == nil || s.Store == nil {
		return ""
	}
	s.locked(func() {
		if s.term == nil || !s.term.changesChecked {
			why = fmt.Sprintf("cluster %s has just started, and has yet to read the witness", s.Site.ID())
		} else if s.term.lostChanges {
			why = fmt.Sprintf("cluster %s was restored from a backup, and lacks settings or offsets that its standby has", s.Site.ID())
		}
	})
	return why
}
