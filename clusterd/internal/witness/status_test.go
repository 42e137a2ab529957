package witness

import (
	"strings"
	"testing"
	"time"

	"lockstep/actors/core/orders"
)

func TestAdviceAfterARestoreDependsOnTheRelease(t *testing.T) {
	for released, advice := range map[bool]string{false: "start cluster west", true: "run --failover --force there"} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.lastEpoch, p.linkDown, p.east.alone = 2, time.Now(), released })
			p.after(2*time.Second, func() {})
			p.restart(t, p.east, func() { p.east.lastEpoch, p.east.alone = 1, false })
			p.after(2*time.Second, func() {})
			for _, s := range []*site{p.east, p.west} {
				if status, _ := s.Status(); !strings.Contains(status.Reason, advice) {
					t.Errorf("released %v, but the reason is %q", released, status.Reason)
				}
			}
		})
	}
}

func TestPairIsNotReadyWhileItsStandbyWritesATopic(t *testing.T) { // V3
	l := newLoop(New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west"}}).newTerm(t.Context()))
	l.peerSeen = time.Now()
	source := orders.WitnessEntry{Trusts: true, Source: orders.WitnessClaim{Settled: true}, Destination: orders.WitnessClaim{Alone: true}}
	for _, writes := range []bool{true, false} {
		standby := orders.WitnessEntry{WitnessBeat: orders.WitnessBeat{Run: "west"}, Trusts: true, Destination: orders.WitnessClaim{Writes: writes}}
		if status := l.assess(source, standby, timeout); status.Ready == writes {
			t.Errorf("the standby writes: %t; the status is %+v", writes, status)
		}
	}
}
