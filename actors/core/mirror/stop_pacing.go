package mirror

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
)

const (
	// stopWindow is how many partitions run the steps of a stop at once. With all at once, no topic would open until
	// nearly all were done, and requests would queue behind that work.
	stopWindow = 2000
	// stopPatienceNs is how long a topic holds its place in the window. After that it continues outside, so that a
	// topic without a leader does not block the others.
	stopPatienceNs = int64(3e9)
)

// stopSlot is a topic's place in the queue or in the window. It is zero before the first step and after a restart.
type stopSlot struct {
	queued, admitted bool
	since            int64 // mono ns
}

// stopPaced moves a topic to the queue or the window.
type stopPaced struct {
	id   core.TopicID
	slot stopSlot
}

func (stopPaced) isEvent()              {}
func (stopPaced) isVolatile()           {}
func (e stopPaced) topic() core.TopicID { return e.id }

// paceStops admits queued topics while the window has room, and queues the topics whose steps do not fit.
func (s *State) paceStops(now core.Now, cmd Command, out outcome) outcome {
	if !s.changesWindow(cmd, out) {
		return out
	}
	inFlight, queue := s.stopsInFlight(now, out.Events)
	admit := func(t *topic) {
		inFlight += len(t.Partitions)
		out.Events = append(out.Events, stopPaced{t.Topic, stopSlot{admitted: true, since: now.Mono}})
	}
	var admitted []Effect
	for ; len(queue) > 0 && inFlight < stopWindow; queue = queue[1:] {
		admit(queue[0])
		w := s.turn(now, queue[0])
		w.runStep()
		out.Events, admitted = append(out.Events, w.out.Events...), append(admitted, w.out.Late...)
	}
	out.Late = slices.DeleteFunc(out.Late, func(effect Effect) bool {
		step, ok := effect.(RunStep)
		switch t := s.topics[step.Topic]; {
		case !ok || t.stop.admitted:
			return false
		case t.stop.queued:
		case inFlight < stopWindow:
			admit(t)
			return false
		default:
			out.Events = append(out.Events, stopPaced{t.Topic, stopSlot{queued: true, since: now.Mono}})
		}
		return true
	})
	out.Late = append(out.Late, groupSteps(admitted)...)
	return out
}

// changesWindow reports whether a decision may make room in the window or needs some. Most do neither, and
// stopsInFlight visits every topic.
func (s *State) changesWindow(cmd Command, out outcome) bool {
	switch cmd.(type) {
	case RequestEpoch: // its step belongs to a fetcher
		return false
	case Tick:
		return true
	default:
	}
	return slices.ContainsFunc(out.Events, func(ev Event) bool { _, leaves := ev.(StopOpenedHW); return leaves }) ||
		slices.ContainsFunc(out.Late, func(e Effect) bool { step, ok := e.(RunStep); return ok && !s.topics[step.Topic].stop.admitted })
}

// stopsInFlight counts the partitions in the window and lists the queue, oldest first. It leaves out the topics that
// the decided events end, and the queued ones that they move to another step.
func (s *State) stopsInFlight(now core.Now, decided []Event) (partitions int, queue []*topic) {
	stopped, advanced, resetting := map[core.TopicID]bool{}, map[core.TopicID]bool{}, map[core.TopicID]bool{}
	for _, ev := range decided {
		switch ev := ev.(type) {
		case TopicStopped:
			stopped[ev.Topic] = true
		case PartitionsFenced:
			advanced[ev.Topic] = true
		case StopOpenedHW:
			advanced[ev.Topic], resetting[ev.Topic] = true, true
		default:
		}
	}
	for id, t := range s.topics {
		switch {
		case t.phase() != Stopping || stopped[id]:
		case t.stop.queued && !advanced[id]:
			queue = append(queue, t)
		case t.step() == StepReset || resetting[id]: // it may be waiting to open together with the queued topics (X9)
		case t.stop.admitted && now.Mono-t.stop.since < stopPatienceNs:
			partitions += len(t.Partitions)
		}
	}
	if partitions >= stopWindow {
		return partitions, nil
	}
	slices.SortFunc(queue, func(a, b *topic) int {
		switch {
		case a.Gone == b.Gone:
		case a.Gone:
			return 1
		default:
			return -1
		}
		return cmp.Or(cmp.Compare(a.stop.since, b.stop.since), cmp.Compare(a.Name, b.Name), slices.Compare(a.Topic[:], b.Topic[:]))
	})
	return partitions, queue
}
