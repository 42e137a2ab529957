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
	for silence, want := range map[time.Duration]time.Duration{time.Second: time.Hour, time.Minute: 59 * time.Minute} {
		g := GateState{LastReport: int64(time.Hour), Silence: int64(silence)}
		if got := time.Duration(g.HeardAt(10 * time.Second)); got != want {
			t.Errorf("after a silence of %s: heard at %s, want %s", silence, got, want)
		}
	}
}
