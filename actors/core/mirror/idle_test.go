package mirror

import (
	"reflect"
	"testing"

	"lockstep/protocol/perr"
)

// idleReport refreshes partition 0 and returns the report that covers partition 1.
func (d *site) idleReport() ReportIdle {
	d.progress(0, 10, 10)
	d.evidence(0, 1, 10, 10)
	return ReportIdle{Topic: topicA, Session: d.topic().Session, Asked: d.now.Mono, Partitions: []IdlePartition{{1, 5}},
		Evidence: d.script[len(d.script)-1].Cmd.(ReportEvidence)}
}

func TestIdleReportEqualsRepeatedReports(t *testing.T) {
	single, bulk := synced(t), synced(t)
	for range 5 {
		single.idleReport()
		single.progress(1, 10, 10)
		single.evidence(1, 1, 10, 10)
		bulk.do(bulk.idleReport())
		single.tick(3e9)
		bulk.tick(3e9)
		if got, want := bulk.describe(), single.describe(); !reflect.DeepEqual(got, want) || got.Unconfirmed {
			t.Fatalf("got %+v\nwant %+v", got, want)
		}
	}
}

func TestIdleReportRenewsOnlyWhatWasProven(t *testing.T) {
	for name, change := range map[string]func(*ReportIdle){
		"another session":      func(r *ReportIdle) { r.Session++ },
		"another registration": func(r *ReportIdle) { r.Evidence.Epoch++ },
		"another source epoch": func(r *ReportIdle) { r.Partitions[0].SourceEpoch++ },
		"added partitions":     func(r *ReportIdle) { r.Evidence.Partitions = partitions + 1 },
		"an async read":        func(r *ReportIdle) { r.Evidence = ReportEvidence{} },
		"unknown partitions":   func(r *ReportIdle) { r.Partitions = []IdlePartition{{-1, 5}, {partitions, 5}} },
	} {
		d := synced(t)
		before := d.describe().T
		d.tick(11e9)
		report := d.idleReport()
		change(&report)
		d.do(report)
		d.tick(tickNs)
		if got := d.describe(); got.T != before || !got.Partial {
			t.Errorf("%s: %s", name, got.State)
		}
	}
}

func TestIdleReportNeitherArmsNorClearsAFailure(t *testing.T) {
	d := registering(t)
	d.admit(1)
	refuse(d, 1, perr.NetworkException)
	d.do(d.idleReport())
	if p := d.describe().Partitions[1]; p.Armed || !p.Failing || p.T.Clock != 0 {
		t.Fatalf("%+v", p)
	}
}

func TestIdleReportKeepsAsyncReadsFreshAfterARefusal(t *testing.T) {
	for _, last := range []perr.Code{perr.InvalidSyncRegistration, perr.NetworkException} {
		d := registering(t)
		refuse(d, 1, perr.InvalidSyncRegistration)
		refuse(d, 1, last)
		d.report(1, func(r *ReportProgress) { r.Sync = false })
		d.pass(2 * freshNs)
		d.do(d.idleReport())
		if l := d.topic().live[1]; d.now.Mono-l.at >= freshNs {
			t.Errorf("after %s, partition 1 was last read %d ns ago, so the topic cannot register again", last, d.now.Mono-l.at)
		}
	}
}
