package fetcher

import (
	"testing"
	"time"

	"lockstep/actors/core"
)

type upLinks struct{ noLinks }

func (upLinks) Connected(core.MirrorName) bool { return true }

func TestOnlyADistantStreamRepeatsTheFloorsOfNATS(t *testing.T) {
	for rtt, want := range map[time.Duration]int{time.Millisecond: 0, 50 * time.Millisecond: 1} {
		r := newStreamRig(t, 2)
		all, s := r.f.mirror.all, r.f.stream
		all.options.Links = upLinks{}
		s.rtt.observe(rtt, time.Hour, r.now)
		s.baseRTT.observe(rtt, time.Hour, r.now)
		r.requests()
		for id := range r.f.cursors {
			all.FloorMoved("dr", id)
		}
		for _, m := range r.f.inbox.take() {
			r.f.receive(m, r.now)
		}
		if early := r.requests(); len(early) > 0 {
			t.Errorf("RTT %s: %d requests did not wait for further floors", rtt, len(early))
		}
		r.now = r.now.Add(rtt / 8)
		sent := r.requests()
		if len(sent) != want || want > 0 && len(sent[0].MirrorReplicaInfo.Floors.Topics[0].Partitions) != 2 {
			t.Errorf("RTT %s: want %d requests with both floors, got %+v", rtt, want, sent)
		}
	}
}
