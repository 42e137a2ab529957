package orders

import (
	"testing"

	"lockstep/actors/core"
)

func TestRestartedSiteNoticesARestoredWitness(t *testing.T) { // V4
	const stored = 7
	peer := WitnessEntry{Run: "peer", Beat: 1}
	for beats, refuses := range map[int64]bool{0: false, stored - 1: true, stored: false, stored + 1: false} {
		own := WitnessEntry{Run: "first", Beat: 1, Trusts: true, Beats: beats}
		for _, run := range []string{"second", "third"} {
			series := WitnessSeries{Sent: WitnessBeat{Run: run}}.Next().Recount(own, stored).Resume(own, WitnessEntry{})
			view := WitnessView{Series: series, Own: own, Peer: peer}
			if why := view.RefuseRelease(false); (why != "") != refuses {
				t.Errorf("the entry had %d beats, and the %s run refuses an operator's release with %q", beats, run, why)
			}
			own.WitnessBeat, own.Beats, own.Trusts = series.Sent, view.NextCount(stored), series.Trusts(peer)
		}
	}
}

func TestRegistrationAfterTheLastBeatKeepsTrustIfNoBeatIsMissing(t *testing.T) { // V20
	journal := WitnessEntry{History: WitnessHistory{Registered: 4}}
	for _, c := range []struct {
		beats, stored int64
		registered    core.RegistrationEpoch
		resumes       bool
	}{{7, 7, 3, true}, {6, 7, 3, false}, {0, 7, 3, false}, {7, 0, 3, false}, {7, 7, 5, false}} {
		own := WitnessEntry{Trusts: true, Beats: c.beats, History: WitnessHistory{Registered: c.registered}}
		if series := (WitnessSeries{}).Recount(own, c.stored).Resume(own, journal); series.Resumed != c.resumes {
			t.Errorf("%+v: %+v", c, series)
		}
	}
}
