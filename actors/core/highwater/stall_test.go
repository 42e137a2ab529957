package highwater

import (
	"testing"
	"time"

	"lockstep/actors/core"
)

func TestGateThatTrailsButAdvancesIsNotStalled(t *testing.T) {
	b := source(t, 10, gateOf(mirrorA)).floor(mirrorA, 9)
	stalled := func() bool {
		published, _ := newest[PublishGates](b)
		return published.Gates[0].Stalled(b.now)
	}
	for end := core.Offset(11); end < 20; end++ {
		b.report(1, end).report(2, end).report(3, end).after(time.Second)
		if b.floor(mirrorA, end-1).wantHW(end - 1); stalled() {
			t.Fatalf("stalled although HW has just moved to %d", end-1)
		}
	}
	if b.after(StallAfter); !stalled() {
		t.Error("not stalled although HW has stopped")
	}
}

func TestSilenceLastsUntilAReportArrivesApartFromTheHeldOnes(t *testing.T) {
	var g gate
	for _, report := range []struct{ atMs, silenceMs int64 }{{1000, 0}, {20_000, 19_000}, {20_100, 19_000}, {20_400, 19_000}, {20_700, 300}} {
		if g.noteReport(report.atMs * 1e6); g.Silence != report.silenceMs*1e6 {
			t.Errorf("%+v: the silence is %d ns", report, g.Silence)
		}
	}
}

func TestReportAfterALongSilenceCountsFromItsStart(t *testing.T) { // C4
	const second = int64(time.Second)
	for name, c := range map[string]struct {
		gates []GateState
		heard int64
	}{
		"no report":               {[]GateState{{}}, 0},
		"a short silence":         {[]GateState{{LastReport: 100 * second, Silence: 10 * second}}, 100 * second},
		"a long silence":          {[]GateState{{LastReport: 100 * second, Silence: 11 * second}}, 89 * second},
		"all arrive together":     {[]GateState{{LastReport: 100 * second, Silence: 60 * second}, {LastReport: 100*second - burstNs, Silence: 40*second - burstNs}}, 60 * second},
		"one arrives after a gap": {[]GateState{{LastReport: 100 * second, Silence: 60 * second}, {LastReport: 70 * second, Silence: second}}, 70 * second},
		"they report in turns":    {[]GateState{{LastReport: 100 * second, Silence: 60 * second}, {LastReport: 97 * second, Silence: 60 * second}}, 100 * second},
	} {
		var contact Contact
		for _, g := range c.gates {
			contact.Add(g)
		}
		if got := contact.HeardAt(10 * time.Second); got != c.heard {
			t.Errorf("%s: heard at %d ns, want %d", name, got, c.heard)
		}
	}
}
