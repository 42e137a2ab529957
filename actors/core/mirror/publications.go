package mirror

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// MergePublications joins the Publish effects of different topics, because each one copies the image's map of all
// mirrored topics. A publication moves forward only past effects that are known to be about other topics.
func MergePublications(effects []Effect) []Effect {
	if len(effects) < 2 {
		return effects
	}
	merged := make([]Effect, 0, len(effects))
	var facts []image.Fact
	at, seen := -1, map[core.TopicID]bool{} // the open publication, and the topics of the effects since then
	for _, effect := range effects {
		topic, known := onlyTopic(effect)
		publish, isPublish := effect.(Publish)
		switch {
		case !known:
			at = -1
		case isPublish && at >= 0 && !seen[topic]:
			facts, seen[topic] = append(facts, publish.Facts...), true
			merged[at] = Publish{Facts: facts}
			continue
		case isPublish:
			at, facts = len(merged), slices.Clip(publish.Facts)
			clear(seen)
		}
		merged, seen[topic] = append(merged, effect), true
	}
	return merged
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
