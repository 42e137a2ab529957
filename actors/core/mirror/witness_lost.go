package mirror

import (
	"slices"

	"lockstep/actors/core/pattern"
)

// A source that comes back restored or empty has acknowledged nothing without this mirror, as long as the registration
// stands. The copy then has every record, and may take over (V22).

// keepsOrphan reports whether a topic stays registered although its source does not know it. The source may return with
// its disks, and would obey an Unregister.
func (s *State) keepsOrphan(t *topic) bool {
	return s.witnessed && t.phase() == Orphaned && !t.deleted() && t.Standing && t.Pending == pendingNone && t.wants() == TypeSync && orphanKeepsGate
}

// outlivedSource reports whether a topic was protected until its source lost it, or some of its records.
func (s *State) outlivedSource(t *topic) bool {
	protected := t.allArmed() && t.Epoch != 0 && !s.unsynced(t) || !onlyArmedOutlivesSource
	return (s.keepsGate(t) || s.keepsOrphan(t)) && protected && !t.movedAside()
}

// onlySourceLost reports whether the source has lost records, and nothing else speaks against a failover.
func (s *State) onlySourceLost(topics []*topic, selector pattern.Selector) bool {
	return slices.ContainsFunc(topics, s.outlivedSource) && s.unprotected(topics, selector, true) == ""
}
