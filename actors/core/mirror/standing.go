package mirror

import (
	"fmt"
	"slices"

	"lockstep/protocol/standing"
)

// Copy returns the facts from which standing.Of judges the topic. The description must include its partitions.
func (d *TopicDescription) Copy() standing.Copy {
	return standing.Copy{
		Phase: d.Phase.String(), WantsSync: d.Desired == TypeSync, Paused: d.Paused, Superseded: d.Successor != "", UnregisterDenied: d.UnregisterDenied,
		Refused:     slices.ContainsFunc(d.Partitions, func(p PartitionDescription) bool { return p.Refused }),
		Failing:     slices.ContainsFunc(d.Partitions, func(p PartitionDescription) bool { return p.Failing }),
		Unconfirmed: d.Unconfirmed, Partial: d.Partial, Contacted: d.ContactWall != 0, Proven: d.Class == ClassProven,
	}
}

// armedCopy returns the facts that decide a takeover. It leaves out the claim lease and failing fetches, because a lost
// source causes both. With sourceLost it also overlooks what follows from a restore of the source.
func (s *State) armedCopy(t *topic, sourceLost bool) standing.Copy {
	phase := t.phase()
	refused := phase == Sync && !t.allArmed() || !sourceLost && slices.ContainsFunc(t.live, func(l live) bool { return l.refusedAt != 0 })
	if sourceLost && s.outlivedSource(t) {
		phase = Sync
	}
	return standing.Copy{
		Phase: phase.String(), WantsSync: t.wants() == TypeSync, Paused: t.Paused, Superseded: t.Successor != "",
		Refused: refused, Proven: s.classOf(t) == ClassProven,
	}
}

// explainCause says why a topic does not allow a takeover.
func (s *State) explainCause(t *topic, cause standing.Cause) string {
	switch {
	case cause == standing.Paused:
		return fmt.Sprintf("topic %q is paused: run --resume", t.Name)
	case cause == standing.Async:
		return fmt.Sprintf("topic %q is ASYNC: run --alter --sync, or move it to another mirror", t.Name)
	case cause == standing.Diverged && s.keepsGate(t):
		return fmt.Sprintf("topic %q is DIVERGED, because the source has lost records; %s", t.Name, s.divergedRemedy(t))
	case cause == standing.Unproven:
		return fmt.Sprintf("topic %q is only %s: both sites need --durability fsync", t.Name, s.classOf(t))
	case cause == standing.Superseded && t.SuccessorIsLocal:
		return fmt.Sprintf("topic %q was handed over to this cluster, which has since lost its record of that: see --describe", t.Name)
	case cause == standing.Superseded:
		return fmt.Sprintf("topic %q has moved to cluster %s: see --describe", t.Name, t.Successor)
	case cause == standing.CatchingUp && t.phase() == Sync:
		return fmt.Sprintf("the source does not wait for every partition of topic %q: see --describe", t.Name)
	}
	return fmt.Sprintf("topic %q is %s: see --describe", t.Name, t.phase())
}
