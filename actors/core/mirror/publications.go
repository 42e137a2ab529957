package mirror

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// MergePublications joins the Publish effects of different topics, because each one copies the image's map of all
// mirrored topics. An effect moves forward only past effects that are known to be about other topics.
func MergePublications(effects []Effect) []Effect {
	if len(effects) < 2 {
		return effects
	}
	merged := make([]Effect, 0, len(effects))
	var rounds []round
	last := map[core.TopicID]int{} // the round of each topic's newest effect
	flush := func() {
		for _, r := range rounds {
			if len(r.facts) > 0 {
				merged = append(merged, Publish{Facts: r.facts})
			}
			merged = append(merged, r.others...)
		}
		rounds = nil
		clear(last)
	}
	for _, effect := range effects {
		topic, known := onlyTopic(effect)
		if !known {
			flush()
			merged = append(merged, effect)
			continue
		}
		at, seen := last[topic]
		publish, isPublish := effect.(Publish)
		if _, creates := effect.(CreateLocalTopic); creates { // it may need a name that another topic has just given up
			at = max(0, len(rounds)-1)
		} else if isPublish && seen {
			at++
		}
		if last[topic] = at; at == len(rounds) {
			rounds = append(rounds, round{})
		}
		if r := &rounds[at]; isPublish {
			r.facts = append(r.facts, publish.Facts...)
		} else {
			r.others = append(r.others, effect)
		}
	}
	flush()
	return merged
}

// round is one publication and the effects that follow it.
type round struct {
	facts  []image.Fact
	others []Effect
}

// onlyTopic returns the topic of an effect that cannot affect another.
func onlyTopic(effect Effect) (topic core.TopicID, known bool) {
	switch e := effect.(type) {
	case Publish:
		if len(e.Facts) == 1 {
			changed, ok := e.Facts[0].(image.MirrorTopicChanged)
			return changed.ID, ok
		}
	case CreateLocalTopic:
		return e.Topic.ID, true
	case FetchTopic:
		return e.Topic, true
	case SendRegister:
		return e.Topic, true
	case SendUnregister:
		return e.Topic, true
	case SendSupersede:
		return e.Topic, true
	case RunStep:
		return e.Topic, true
	default:
	}
	return topic, false
}
