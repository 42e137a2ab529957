package mirror

import (
	"strings"
	"testing"
	"time"

	"lockstep/protocol/perr"
)

func TestSilentSourceIsStalledUntilItResponds(t *testing.T) {
	d := started(t, TypeAsync)
	expect := func(state string, lag int64, failing bool) {
		t.Helper()
		if p := d.describe().Partitions[0]; p.State != state || p.Lag != lag || p.Failing != failing || (p.ErrorMessage != "") != failing {
			t.Fatalf("%+v, want %s with lag %d", p, state, lag)
		}
	}
	d.report(0, func(r *ReportProgress) { r.FetchWait = time.Second })
	d.pass(int64(9 * time.Second))
	expect("STALLED", -1, true)
	d.report(0, func(r *ReportProgress) { r.FetchWait = 20 * time.Second })
	d.pass(int64(20 * time.Second))
	expect("ASYNC", 0, false)
	d.do(ReportFailure{ID: id(0), Session: d.topic().Session, Code: perr.NetworkException, Text: "reset"})
	expect("ASYNC", -1, true)
	// The refusal of a sync fetch no longer matters once the topic is ASYNC.
	refuse(d, 0, perr.InvalidSyncRegistration)
	d.progress(0, 10, 10)
	expect("ASYNC", 0, false)
}

func TestMissedTombstonesAreReported(t *testing.T) {
	const retention = time.Hour
	for name, c := range map[string]struct {
		away               time.Duration
		gap, restart, want bool
	}{
		"long outage":                      {2 * retention, true, false, true},
		"long shutdown":                    {2 * retention, true, true, true},
		"short shutdown":                   {retention / 2, true, true, false},
		"the source has compacted nothing": {2 * retention, false, false, false},
	} {
		d := started(t, TypeAsync)
		fetch := func(progress ReportProgress) {
			d.report(0, func(r *ReportProgress) {
				r.LEO, r.SourceHW, r.GapEnd = progress.LEO, progress.SourceHW, progress.GapEnd
				r.Compacted, r.DeleteRetentionMs = true, retention.Milliseconds()
			})
		}
		for range 120 {
			fetch(ReportProgress{LEO: 10, SourceHW: 10, GapEnd: 5}) // gaps in the first copy are harmless
			d.pass(int64(time.Minute))
		}
		d.pass(int64(c.away))
		if c.restart {
			d.restart()
		}
		fetch(ReportProgress{LEO: 20, SourceHW: 90})
		if c.gap {
			fetch(ReportProgress{LEO: 90, SourceHW: 90, GapEnd: 50})
		}
		d.restart()
		if message := d.describe().ErrorMessage; strings.Contains(message, "delete.retention.ms") != c.want {
			t.Errorf("%s: error %q, want a warning: %t", name, message, c.want)
		}
	}
}

func TestAdmissionClearsEarlierRefusal(t *testing.T) {
	d := registering(t)
	refuse(d, 0, perr.InvalidSyncRegistration)
	d.admit(1)
	if message := d.describe().ErrorMessage; message != "" {
		t.Fatalf("error %q after the source admitted the mirror", message)
	}
}
