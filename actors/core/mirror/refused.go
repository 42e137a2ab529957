package mirror

import "lockstep/actors/core"

// A topic whose copy this cluster refuses to create or expand is FAILED. The mirror goes on asking, because room can
// appear at any time: an operator raises the limit, or the mirror learns that the source deleted other topics.

const refusalRetryNs = int64(3e9)

// healingNoted says whether a topic has left FAILED without a command.
type healingNoted struct {
	Topic  core.TopicID
	healed bool
}

func (healingNoted) isEvent()              {}
func (healingNoted) isVolatile()           {}
func (e healingNoted) topic() core.TopicID { return e.Topic }

// noteRefusal records a refusal by the controller, and reports whether the topic has only now become FAILED.
func (w *turn) noteRefusal(text string) bool {
	first := w.t.phase() != Failed
	if first {
		w.happen(TopicFailed{Topic: w.t.Topic, Text: text})
	}
	w.happen(StepDriven{Topic: w.t.Topic, Due: w.now.Mono + refusalRetryNs})
	return first
}

// heal resumes a FAILED topic whose copy the controller has now created or expanded.
func (w *turn) heal() {
	if w.t.phase() != Failed {
		return
	}
	w.happen(TopicRecovered{Topic: w.t.Topic, Session: w.t.Session + 1})
	w.happen(healingNoted{Topic: w.t.Topic, healed: true})
	w.do(Publish{Facts: w.s.facts(w.t)})
}
