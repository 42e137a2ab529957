package registration

import "lockstep/actors/core"

// KeepEras records the eras under which this cluster took topics over, before the mirror that knows them is deleted. A new
// destination would otherwise count from 0 again, and the notice of an old failover would be obeyed (C8). Answered with ErasKept.
type KeepEras struct {
	Ref    core.RequestID
	Topics []TopicEra
}

// TopicEra is the era of one topic.
type TopicEra struct {
	Topic core.TopicID
	Era   core.Era
}

// ErasKept answers KeepEras once that is durable.
type ErasKept struct{ Ref core.RequestID }

// ReplyTo names the request.
func (e ErasKept) ReplyTo() core.RequestID { return e.Ref }

func (KeepEras) isCommand() {}
func (ErasKept) isEffect()  {}

// decideKeepEras leaves out a topic that is being handed on, or has been: its successor has a higher era.
func (s *State) decideKeepEras(c KeepEras) (out outcome) {
	var changed []core.TopicID
	for _, t := range c.Topics {
		if r := s.successions[t.Topic]; r.standing() == TakesWrites && r.Era < t.Era {
			out.Events, changed = append(out.Events, SuccessionEnded(t)), append(changed, t.Topic)
		}
	}
	if len(changed) > 0 {
		out = s.publish(out, changed...)
	}
	out.Late = append(out.Late, ErasKept{Ref: c.Ref})
	return out
}
