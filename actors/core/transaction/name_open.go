package transaction

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// NameOpen follows the registration of a SYNC mirror. It gives begin records to the open transactions that have written
// without one, as during a release, so that a failover leaves them open (X29). Nobody is answered.
type NameOpen struct{ Topics TopicClasses }

func (NameOpen) isCommand() {}

func (s *State) nameOpen(c NameOpen, now core.Now) (out outcome) {
	for _, id := range slices.Sorted(maps.Keys(s.open)) {
		r, l := s.txns[id], s.live[id]
		if l == nil || l.reach.named || !r.Unprotected || !r.canStayOpen(c.Topics) || !namedAfterRegistration {
			continue
		}
		// A mirror that is still catching up may lack a whole topic of the transaction, so the records list them all.
		note := r.note()
		for _, p := range r.Partitions {
			note.TakenOver = append(note.TakenOver, p.Name)
		}
		if note.TakenOver = slices.Compact(slices.Sorted(slices.Values(note.TakenOver))); len(note.TakenOver) > maxTakenOver {
			continue
		}
		t := s.begin(id, now)
		t.reach = reach{classified: len(r.Partitions), begun: true, takenOver: note.TakenOver, named: true, logged: true}
		for _, p := range r.Partitions {
			t.out.Late = append(t.out.Late, NameTransaction{Partition: core.PartitionID{Topic: p.Topic, Index: p.Partition}, Note: note})
		}
		t.finish()
		t.join(&out, 0) // its deadline is armed already
	}
	return out
}
