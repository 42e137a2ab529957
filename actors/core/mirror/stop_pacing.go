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
	overdue          bool  // it is admitted, but has lost its place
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

// stopPlaces sums up the slots of all topics, so that a decision about one need not visit the others.
type stopPlaces struct {
	inFlight int          // partitions in the window
	queue    []queuedStop // in the order of admission
}

// stopPlace is what one topic adds to stopPlaces.
type stopPlace struct {
	inFlight int
	queued   queuedStop // zero if it is not in the queue
}

type queuedStop struct {
	gone  bool
	since int64
	name  string
	id    core.TopicID
}

// compare puts the oldest first, and topics that are gone from the source last.
func (a queuedStop) compare(b queuedStop) int {
	switch {
	case a.gone == b.gone:
		return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(a.name, b.name), slices.Compare(a.id[:], b.id[:]))
	case a.gone:
		return 1
	}
	return -1
}

func (t *topic) place() (p stopPlace) {
	switch {
	case t == nil || t.phase() != Stopping:
	case t.stop.queued:
		p.queued = queuedStop{t.Gone, t.stop.since, t.Name, t.Topic}
	case t.step() == StepReset: // it may be waiting to open together with the queued topics (X9)
	case t.stop.admitted && !t.stop.overdue:
		p.inFlight = len(t.Partitions)
	}
	return p
}

func (all *stopPlaces) move(from, to stopPlace) {
	if all.inFlight += to.inFlight - from.inFlight; from.queued == to.queued {
		return
	}
	if i, found := slices.BinarySearchFunc(all.queue, from.queued, queuedStop.compare); found && i == 0 {
		all.queue = all.queue[1:] // the usual case, and it shifts nothing
	} else if found {
		all.queue = slices.Delete(all.queue, i, i+1)
	}
	if to.queued != (queuedStop{}) {
		i, _ := slices.BinarySearchFunc(all.queue, to.queued, queuedStop.compare)
		all.queue = slices.Insert(all.queue, i, to.queued)
	}
}

// paceStops admits queued topics while the window has room, and queues the topics whose steps do not fit.
func (s *State) paceStops(now core.Now, cmd Command, out outcome) outcome {
	if _, ofFetcher := cmd.(RequestEpoch); ofFetcher || !s.changesWindow(cmd, out) {
		return out
	}
	left, advanced := stopsDecided(out.Events)
	if _, ticks := cmd.(Tick); ticks {
		for _, t := range s.overdueStops(now) {
			if !left[t.Topic] {
				left[t.Topic] = true
				out.Events = append(out.Events, stopPaced{t.Topic, stopSlot{admitted: true, overdue: true}})
			}
		}
	}
	inFlight := s.stops.inFlight
	for id := range left {
		inFlight -= s.topics[id].place().inFlight
	}
	admit := func(t *topic) {
		inFlight += len(t.Partitions)
		out.Events = append(out.Events, stopPaced{t.Topic, stopSlot{admitted: true, since: now.Mono}})
	}
	var admitted []Effect
	for queue := s.stops.queue; len(queue) > 0 && inFlight < stopWindow; queue = queue[1:] {
		t := s.topics[queue[0].id]
		if left[t.Topic] || advanced[t.Topic] {
			continue
		}
		admit(t)
		w := s.turn(now, t)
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

// changesWindow reports whether a decision may make room in the window or needs some. Most do neither.
func (s *State) changesWindow(cmd Command, out outcome) bool {
	if _, ticks := cmd.(Tick); ticks {
		return true
	}
	return slices.ContainsFunc(out.Events, func(ev Event) bool { _, leaves := ev.(StopOpenedHW); return leaves }) ||
		slices.ContainsFunc(out.Late, func(e Effect) bool { step, ok := e.(RunStep); return ok && !s.topics[step.Topic].stop.admitted })
}

// stopsDecided returns the topics that the events take out of the window, and those that they move to another step.
func stopsDecided(events []Event) (left, advanced map[core.TopicID]bool) {
	left, advanced = map[core.TopicID]bool{}, map[core.TopicID]bool{}
	for _, ev := range events {
		switch ev := ev.(type) {
		case TopicStopped, StopOpenedHW:
			left[topicOf(ev)] = true
		case PartitionsFenced:
			advanced[ev.Topic] = true
		default:
		}
	}
	return left, advanced
}

// overdueStops lists the topics that have held their place in the window for too long.
func (s *State) overdueStops(now core.Now) (list []*topic) {
	if s.stops.inFlight == 0 {
		return nil
	}
	return slices.DeleteFunc(s.sorted(), func(t *topic) bool { return t.place().inFlight == 0 || now.Mono-t.stop.since < stopPatienceNs })
}
