package mirror

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func (d *site) shortfall(floor core.Offset, short Shortfall) []Effect {
	d.t.Helper()
	short.Fresh = data2
	return d.do(ReportEvidence{ID: id(0), Sent: d.now.Mono, Epoch: 1, SourceEpoch: 5, GateStart: 10, Floor: floor,
		T: ClaimTime{Clock: d.now.Wall}, Behind: &short})
}

// wantRearmed checks that nothing is claimed, and that the gate is replaced without being lifted.
func (d *site) wantRearmed(effects []Effect) {
	d.t.Helper()
	if got := d.describe(); got.Phase != Registering || got.Armed != 0 || got.T != (ClaimTime{}) || !strings.Contains(got.ErrorMessage, "lost records") {
		d.t.Fatalf("still claims, or does not say why not: %+v", got)
	}
	if register := last[SendRegister](d.t, effects); register.Incarnation != data2 || register.MinISR != 2 || first[SendUnregister](effects) >= 0 {
		d.t.Fatalf("want one Register of new data with the old min ISR: %#v", effects)
	}
}

func TestRestoredCopyClaimsNothingUntilItHasCaughtUp(t *testing.T) {
	for name, floor := range map[string]core.Offset{"source remembers the floor": 300, "source has restarted": core.Unknown} {
		t.Run(name, func(t *testing.T) {
			d := synced(t)
			d.restart()
			d.wantRearmed(d.shortfall(floor, Shortfall{Committed: 300, End: 120, Current: true}))
			d.restart()
			d.admit(2)
			d.evidence(0, 2, 300, 299)
			d.evidence(1, 2, 10, 10)
			d.phase(Arming)
			d.evidence(0, 2, 300, 300)
			d.phase(Sync)
		})
	}
}

func TestShortfallThatIsNoLossOnlyDelaysTheClaim(t *testing.T) {
	for name, short := range map[string]Shortfall{
		"deposed leader":     {Committed: 300, End: 120},
		"appends in flight":  {Committed: 300, End: 300, Current: true},
		"from before arming": {Committed: 10, End: 5, Current: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := synced(t)
			before := d.describe().Partitions[0].T
			d.pass(1e9)
			d.shortfall(core.Unknown, short)
			if got := d.describe(); got.Phase != Sync || got.Partitions[0].T != before {
				t.Fatalf("want SYNC with T %v: %+v", before, got)
			}
		})
	}
}

func TestLocalLossEndsTheClaimOnceWithoutTheSource(t *testing.T) {
	d := synced(t)
	d.restart()
	loss := ReportLocalLoss{ID: id(1), Epoch: 16, Fresh: data2}
	d.wantRearmed(d.do(loss))
	d.admit(2)
	d.evidenceOfAll(2, 10, 10)
	d.restart()
	d.do(loss)
	d.phase(Sync)
}

func TestSkippedRecordsAreRemembered(t *testing.T) {
	d := started(t, TypeAsync)
	for _, gap := range []SkippedRange{{10, 50}, {60, 100}} {
		d.do(ReportReset{ID: id(1), Session: d.topic().Session, Fresh: data2, Skipped: gap})
	}
	d.restart()
	got := d.describe().Partitions
	if want := "offsets 60 to 99 were deleted at the source before they were copied, and so were 40 earlier ones"; got[1].Skipped.String() != want || got[0].Skipped.Total != 0 {
		t.Fatalf("want only partition 1 to say %q: %+v", want, got)
	}
}

func TestClaimEndsWhenTheSourceHandsOver(t *testing.T) {
	d := synced(t)
	d.report(0, func(r *ReportProgress) { r.Stated, r.Successor = true, "west" })
	d.unregistered()
	d.report(1, func(r *ReportProgress) { r.Stated, r.Asked = true, d.now.Mono-1 })
	d.restart()
	d.reportOfAll(func(r *ReportProgress) { r.Stated, r.Successor = true, "west" })
	d.tick(backOffNs + tickNs)
	if got := d.describe(); got.Phase != CatchingUp || got.Armed != 0 || got.State != "STALE, writes moved to cluster west" {
		t.Fatalf("after the handover: %+v", got)
	}
	d.reportOfAll(func(r *ReportProgress) { r.Stated = true })
	d.tick(tickNs)
	d.phase(Registering)
}

func TestOwnSwitchoverIsNoForeignHandover(t *testing.T) {
	d := synced(t)
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover})
	d.report(0, func(r *ReportProgress) { r.Stated, r.Successor, r.SuccessorIsLocal = true, "here", true })
	if got := d.describe(); got.Phase != Sync || got.Successor != "" {
		t.Fatalf("during the switchover: %+v", got)
	}
}

func TestFailoverDoesNotWarnOfWritesAtASourceThatHasHandedOver(t *testing.T) {
	for successor, warns := range map[core.ClusterID]bool{"": true, "west": false} {
		d := synced(t)
		d.reportOfAll(func(r *ReportProgress) { r.Stated, r.Successor = true, successor })
		got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover}))
		if warning := got.Topics[0].Warning; (warning != "") != warns {
			t.Errorf("with the successor %q, the warning is %q", successor, warning)
		}
	}
}

func TestFetchersMayTruncateOnlyAfterTheClaimHasEnded(t *testing.T) {
	d := synced(t)
	order := last[FetchTopic](t, d.restart())
	if !order.Claimed {
		t.Fatalf("a SYNC topic may be truncated: %+v", order)
	}
	order = last[FetchTopic](t, d.do(ReportReset{ID: id(0), Session: order.Session, Fresh: data2}))
	if d.restart(); order.Claimed || d.describe().T != (ClaimTime{}) {
		t.Fatalf("after the reset: %+v, %+v", order, d.describe())
	}
}

func TestRestartedCopyRenewsItsClaimOnlyAtTheGateStart(t *testing.T) {
	d := synced(t)
	d.restart()
	d.pass(1e9)
	d.evidence(0, 1, 13, 8)
	if got := d.describe().Partitions[0].T; got != (ClaimTime{}) {
		t.Fatalf("claims %v without the records below the gate start", got)
	}
	d.evidence(0, 1, 13, 13)
	if got := d.describe().Partitions[0].T; got == (ClaimTime{}) {
		t.Fatal("claims nothing at the gate start")
	}
}

func TestRestartedCopyRenewsItsClaimOnlyWithTheSourcesUncommittedRecords(t *testing.T) { // C4
	d := synced(t)
	d.restart()
	for _, step := range []struct {
		floor, logEnd core.Offset
		claims        bool
	}{{10, 12, false}, {11, 14, false}, {12, 16, true}} {
		d.pass(1e9)
		d.do(ReportEvidence{ID: id(0), Sent: d.now.Mono, Epoch: 1, SourceEpoch: 5, GateStart: 10, Floor: step.floor, LogEnd: step.logEnd,
			T: ClaimTime{Clock: d.now.Wall}})
		if got := d.describe().Partitions[0].T; (got != ClaimTime{}) != step.claims {
			t.Errorf("%+v: the claim is %v", step, got)
		}
	}
}

func TestDivergedTopicStaysSoWhenItsSwitchoverFindsARestoredJournal(t *testing.T) {
	d := synced(t)
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover})
	d.do(ReportDiverged{ID: id(1), Session: d.topic().Session})
	d.ended(SupersedeAnswered{Code: perr.InvalidSyncRegistration, Newest: 7, Fresh: core.Incarnation{9}})
	d.phase(Diverged)
}
