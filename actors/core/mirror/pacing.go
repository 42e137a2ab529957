package mirror

import (
	"slices"

	"lockstep/actors/core"
)

const (
	// startWindow is how many partitions may be starting at once. Far more would queue for longer than their retry
	// intervals, and the retries would then crowd out the work.
	startWindow = 4000
	// startPatienceNs is how long a topic that makes no progress holds its place in the window.
	startPatienceNs = int64(15e9)
)

// paceCreations drops the CreateLocalTopic effects beyond the window. A later tick asks for those topics again.
func (s *State) paceCreations(now core.Now, effects []Effect) []Effect {
	starting := -1
	return slices.DeleteFunc(effects, func(effect Effect) bool {
		create, ok := effect.(CreateLocalTopic)
		if !ok {
			return false
		}
		if starting < 0 {
			starting = s.startingPartitions(now)
		}
		full := starting >= startWindow
		starting += int(create.Topic.Partitions)
		return full
	})
}

func (s *State) startingPartitions(now core.Now) (n int) {
	for _, t := range s.topics {
		if t.fetchMode() == FetchOff || t.driveDue == 0 || now.Mono-t.driveDue > startPatienceNs {
			continue
		}
		if p := t.phase(); p == Registering || p == Arming || slices.ContainsFunc(t.live, func(l live) bool { return l.at == 0 }) {
			n += len(t.Partitions)
		}
	}
	return n
}
