package orders

import "testing"

func TestPairIsReadyOnlyWithoutAnObstacle(t *testing.T) { // V24
	for want, change := range map[Obstacle]func(source, standby *WitnessEntry){
		NoObstacle:    func(source, _ *WitnessEntry) { source.Source.Handover = true }, // of a topic that the patterns no longer select
		SourceIsAlone: func(source, _ *WitnessEntry) { source.Source.Alone = true },
		CopyIsUnready: func(_, standby *WitnessEntry) { standby.Destination.Problem = "a topic is catching up" },
		PeerIsQuiet:   func(_, _ *WitnessEntry) {},
		SwitchoverIsInterrupted: func(source, standby *WitnessEntry) {
			source.Source.Handover, standby.Destination.SwitchedOver = true, "orders"
		},
		SwitchoverIsUnderWay: func(_, standby *WitnessEntry) { standby.Destination.Handover = true },
		PatternsDiffer:       func(source, _ *WitnessEntry) { source.Source.Patterns = "older" },
		TrustIsMissing:       func(_, standby *WitnessEntry) { standby.Trusts = false },
		SourceIsUnsettled:    func(source, standby *WitnessEntry) { source.Peer, standby.Peer = "west", "east" },
	} {
		source, standby := WitnessEntry{Trusts: true}, WitnessEntry{Trusts: true}
		change(&source, &standby)
		if got := ObstacleTo(source, standby, want == PeerIsQuiet); got != want {
			t.Errorf("the obstacle is %d, want %d", got, want)
		}
	}
}
