package mirror

import (
	"cmp"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func (t *topic) applySoft(ev softEvent) {
	switch ev := ev.(type) {
	case ProgressReported:
		l := &t.live[ev.Report.ID.Index]
		if l.at == 0 || l.progress.SourceEpoch != ev.Report.SourceEpoch {
			t.sourceEpochChanges++
		}
		l.progressed(ev)
	case leaderReported:
		t.live[ev.ID.Index].offline = ev.Offline
	case IdleRenewed:
		t.renew(ev)
	case FailureReported:
		t.live[ev.ID.Index].failed(ev)
	case EvidenceReported:
		t.confirmed(ev)
	case GateStated:
		l := &t.live[ev.ID.Index]
		if ev.SourceEpoch >= l.gateEpoch {
			l.gateEpoch, l.gateStart = ev.SourceEpoch, ev.Start
		}
	case FailuresForgotten:
		for i := range t.live {
			t.live[i].refusedAt, t.live[i].refusedWall = 0, 0
			if l := &t.live[i]; aboutRegistration(l.code) {
				l.failures, l.code, l.text = 0, perr.None, ""
			}
		}
	case TopicDiscovered:
		t.discovered = ev.Discovered
	case healingNoted:
		t.healed = ev.healed
	case unregisterDenied:
		t.denial = ev.text
	case AdmissionNoted:
		t.admittedAt = ev.At
	case CommandSent:
		t.attempt, t.sendDue, t.deadline = ev.Attempt, ev.Due, ev.Deadline
	case PromotionDelayed:
		t.tryAfter = ev.Until
	case StepDriven:
		if ev.Since != 0 {
			t.stepSince = ev.Since
		}
		t.driveDue = ev.Due
	case stopPaced:
		t.stop = ev.slot
	case SuccessorNoted:
		t.successorAt = ev.At
	case ClaimNoted:
		t.claimedAt = ev.At
	default:
		panic("mirror: unknown soft event")
	}
}

func (l *live) progressed(ev ProgressReported) {
	r := ev.Report
	l.at, l.atWall, l.progress, l.resuming, l.offline = ev.At, ev.AtWall, r, false, false
	l.contacted(r.Asked, ev.At)
	if r.Compacted {
		l.catchUp.advance(r, ev.AtWall)
	}
	l.recovered(ev.At)
	if r.Sync || l.refusedAt == 0 { // async reads between refused sync fetches prove nothing of the registration
		l.refusedAt, l.failures, l.code, l.text = 0, 0, perr.None, ""
	}
	l.highest = max(l.highest, r.SourceEpoch, r.Adopted, r.LocalEpoch)
	switch {
	case r.SourceEpoch != r.Adopted:
		l.zeroAt = 0
	case r.LEO >= r.SourceHW:
		l.zeroAt, l.zeroEpoch = ev.At, r.SourceEpoch
	case l.zeroEpoch != r.SourceEpoch:
		l.zeroAt = 0
	}
}

// recovered ends an outage. It does not count towards the demotion timeout, because the source refused nothing meanwhile.
func (l *live) recovered(at int64) {
	if l.failedAt != 0 && l.refusedAt != 0 {
		l.refusedAt += at - l.failedAt
	}
	l.failedAt = 0
}

// contacted notes that the source answered. An answer proves that the source was there after the request left,
// not when the answer arrived: it may have been under way for longer than the lease (C4).
func (l *live) contacted(asked, at int64) {
	if !leaseFromAsking {
		asked = at
	}
	l.contactAt = max(l.contactAt, asked)
}

// aboutRegistration tells the codes that say something of the registration from ordinary errors (C5).
func aboutRegistration(c perr.Code) bool {
	return c == perr.InvalidSyncRegistration || c == perr.MirrorRegistrationPropagating
}

func (l *live) failed(ev FailureReported) {
	if l.code, l.text = ev.Code, ev.Text; l.text == "" && l.code == perr.UnknownTopicOrPartition {
		l.text = "the source does not have this partition"
	}
	l.failures++
	if aboutRegistration(ev.Code) {
		l.contacted(ev.Asked, ev.At)
		l.recovered(ev.At)
		l.propagating = ev.Code == perr.MirrorRegistrationPropagating
		if l.refusedAt == 0 {
			l.refusedAt, l.refusedWall = ev.At, ev.AtWall
		}
		return
	}
	if l.failedAt == 0 {
		l.failedAt, l.failedWall = ev.At, ev.AtWall
	}
}

func (t *topic) confirmed(ev EvidenceReported) {
	e, l := ev.Evidence, &t.live[ev.Evidence.ID.Index]
	if e.GateStart != core.Unknown && e.SourceEpoch >= l.gateEpoch && (newestGateStart || l.gateStart == core.Unknown) {
		l.gateEpoch, l.gateStart = e.SourceEpoch, e.GateStart
	}
	l.highest = max(l.highest, e.SourceEpoch)
	if e.SourceEpoch != l.sentEpoch {
		l.sentEpoch, l.epochSince = e.SourceEpoch, e.Sent
	}
	if e.Floor != core.Unknown {
		l.floor = e.Floor
	}
	armed := t.Partitions[e.ID.Index].Armed
	if !armed && armedPartitionsOnly {
		return
	}
	// A new source leader may not know yet that records below its gate start were acknowledged, and a copy that has
	// just started may be a backup without them.
	if armed && l.claim.Clock == 0 && e.Floor < e.GateStart && firstClaimAtGateStart {
		return
	}
	// That backup may also be from before a failover that the source never heard of, after which this site acknowledged
	// the retry of a batch that is still uncommitted there.
	if armed && l.claim.Clock == 0 && firstClaimAtLogEnd {
		if l.firstEnd = min(cmp.Or(l.firstEnd, e.LogEnd), e.LogEnd); l.firstEnd > max(e.Floor, 0) {
			return
		}
	}
	l.extendClaim(&e, ev.SentWall, ev.At)
}

// maxReadingDelayNs bounds the error of a comparison of the two sites' clocks.
const maxReadingDelayNs = 1e9

func (l *live) extendClaim(e *ReportEvidence, sentWall, arrived int64) {
	if delay := arrived - e.Sent; e.Sent > l.sent && e.T.Clock != 0 && delay <= maxReadingDelayNs {
		l.clocks = core.ClockReading{SourceMs: e.T.Clock, LocalMs: sentWall + delay/1e6}
	}
	if e.T.Clock > l.claim.Clock {
		l.claim = e.T
	}
	if e.Sent > l.sent {
		l.sent, l.sentWall = e.Sent, sentWall
		l.contactAt = max(l.contactAt, e.Sent)
		l.lease, l.promised = e.LeaseMs*1e6, e.Promised
	}
}
