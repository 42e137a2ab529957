package fetcher

import (
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

// distantRTT is the round trip from which a stream repeats the floors that NATS carries. All partitions share the NATS
// connection, so one lost packet would hold up all their acks until TCP has sent it again, a round trip or more later.
const distantRTT = 5 * time.Millisecond

// floorMoved is an inbox message.
type floorMoved struct{ id core.PartitionID }

// FloorMoved tells the streams that carry floors about a new one.
func (f *Fetchers) FloorMoved(name core.MirrorName, id core.PartitionID) {
	for _, reader := range *f.carriers.Load() {
		if reader.mirror.name == name {
			reader.inbox.put(floorMoved{id})
		}
	}
}

// watchFloors starts or stops floorMoved messages.
func (f *fetcher) watchFloors(on bool) {
	all := f.mirror.all
	all.mu.Lock()
	defer all.mu.Unlock()
	readers := slices.DeleteFunc(slices.Clone(*all.carriers.Load()), func(other *fetcher) bool { return other == f })
	if on {
		readers = append(readers, f)
	}
	all.carriers.Store(&readers)
}

// watchLink follows the distance and the state of the NATS link. When that goes down, the floors that it may have lost are sent again.
func (f *fetcher) watchLink(now time.Time) {
	s := f.stream
	inBand := !f.mirror.links().Connected(f.mirror.name)
	if carries := inBand || s.baseRTT.value() >= distantRTT; carries != s.carriesFloors {
		s.carriesFloors = carries
		f.watchFloors(carries)
	}
	wentDown := inBand && !s.inBand
	s.inBand = inBand
	if !wentDown {
		return
	}
	if s.subscriptions > 0 {
		f.mirror.refresh() // another node of the source may offer a link
	}
	for id := range shell.Entries(f.env, f.cursors) {
		f.floorMoved(id, now)
	}
}

// floorMoved sends a new floor at once if NATS is down. Otherwise it waits briefly for the floors that the same fsync
// moves, and for a request that leaves anyway: each further packet on the data connection is one more that can be lost.
func (f *fetcher) floorMoved(id core.PartitionID, now time.Time) {
	c, s := f.cursors[id], f.stream
	switch {
	case c == nil || c.sub == nil || !c.sub.asked.sync:
	case s.inBand:
		s.update(c.sub, true)
	case !c.sub.settled:
		s.update(c.sub, false)
		if s.floorsDue.IsZero() {
			_, pace := s.window(f.mirror.config)
			s.floorsDue = now.Add(pace)
		}
	}
}
