package partition

import (
	"slices"

	"lockstep/protocol/batch"
)

// maxRefusedProducers bounds the memory that clients can take while a partition is closed.
const maxRefusedProducers = 1024

// FirstBatchRefused notes where the sequence of a producer begins that a closed partition turned away.
type FirstBatchRefused struct {
	Producer int64
	Epoch    int16
	Sequence int32
}

// FirstBatchAdmitted ends what FirstBatchRefused noted.
type FirstBatchAdmitted struct{ Producer int64 }

func (FirstBatchRefused) isEvent()     {}
func (FirstBatchRefused) isVolatile()  {}
func (FirstBatchAdmitted) isEvent()    {}
func (FirstBatchAdmitted) isVolatile() {}

func (s *State) refusedFirst(producer int64) int {
	return slices.IndexFunc(s.refused, func(r FirstBatchRefused) bool { return r.Producer == producer })
}

func (d *decision) noteRefused(b batch.Batch) {
	if s := &d.s; s.admission.closed && b.ProducerID >= 0 && len(s.refused) < maxRefusedProducers && s.refusedFirst(b.ProducerID) < 0 {
		d.emit(FirstBatchRefused{Producer: b.ProducerID, Epoch: b.ProducerEpoch, Sequence: b.BaseSequence})
	}
}

// overtakesRefused reports whether a batch was in flight behind one that the closed partition refused. An unknown
// producer may start at any sequence, so accepting it would make the retry of the first batch fail as out of order.
func (d *decision) overtakesRefused(b batch.Batch) bool {
	i := d.s.refusedFirst(b.ProducerID)
	if i < 0 {
		return false
	}
	first, unknown := d.s.refused[i], len(d.was.producers[b.ProducerID]) == 0
	if unknown && b.ProducerEpoch == first.Epoch && b.BaseSequence > first.Sequence {
		return true
	}
	d.emit(FirstBatchAdmitted{Producer: b.ProducerID})
	return false
}

func (s *State) forgetRefused(producer int64) {
	s.refused = slices.DeleteFunc(slices.Clone(s.refused), func(r FirstBatchRefused) bool { return r.Producer == producer })
}

func (s *State) rememberRefused(ev FirstBatchRefused) { s.refused = append(slices.Clip(s.refused), ev) }
