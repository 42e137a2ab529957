package mirror

import (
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
