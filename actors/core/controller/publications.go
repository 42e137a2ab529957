package controller

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// MergePublications joins the publications that create or change different topics, because each one copies the image's
// maps of all topics. A publication moves forward only past replies.
func MergePublications(effects []Effect) []Effect {
	merged := make([]Effect, 0, len(effects))
	var facts []image.Fact
	at, topics := -1, map[core.TopicID]bool{} // the open publication, and its topics
	for _, effect := range effects {
		changed, ok := onlyTopicChange(effect)
		if !ok {
			if _, isReply := effect.(core.Reply); !isReply {
				at = -1
			}
			merged = append(merged, effect)
			continue
		}
		if at < 0 || topics[changed.Topic.ID] {
			at, facts, merged = len(merged), nil, append(merged, nil)
			clear(topics)
		}
		facts, topics[changed.Topic.ID] = append(facts, changed), true
		merged[at] = Publish{Facts: facts}
	}
	return merged
}

func onlyTopicChange(effect Effect) (changed image.TopicChanged, ok bool) {
	if publish, _ := effect.(Publish); len(publish.Facts) == 1 {
		changed, ok = publish.Facts[0].(image.TopicChanged)
	}
	return changed, ok
}
