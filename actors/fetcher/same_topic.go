package fetcher

import "lockstep/actors/core"

// SameTopic reports whether the topic that a source lists under a name and id is the one copied under localID. A copy
// made before the source had topic ids is matched by name alone.
func SameTopic(source core.ClusterID, name string, localID, sourceID core.TopicID) bool {
	return localID == sourceID || localID == derivedTopicID(source, name)
}
