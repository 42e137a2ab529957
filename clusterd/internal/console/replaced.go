package console

import (
	"time"

	"lockstep/protocol/admin"
)

// heldReports is how long after reading of a failover a site may still get reports from before it, as after a pause.
const heldReports = time.Second

var (
	replacedBlocked = replaced(admin.ProtectionBlocked)
	replacedUnknown = replaced(admin.ProtectionUnknown)
)

func replaced(state admin.Protection) *condition {
	return &condition{"replaced", critical, state, "Replaced by the standby",
		"The witness shows that {destination} has taken the writes",
		"{source} cannot acknowledge writes to {topics}, and may lack their newest records and changes.",
		[]step{{text: "Point clients at {destination}. If it is down, start it. {source} becomes its standby when it can reach it."},
			{"If both sites run and {source} does not rejoin, pair them again.", pairHere},
			{"If {destination} is lost for good, continue here without what it has acknowledged since.", mirrorsHere + "--release-sync --force {--mirror}"}}}
}

// afterFailoverAtWitness ends the claim of a source whose standby has failed over, and has not reported since.
func (a *assessment) afterFailoverAtWitness(l leg, mirrorSilentMs int64) leg {
	if !a.witnessed(l.route) || !a.failover.Replaced || mirrorSilentMs >= 0 && mirrorSilentMs < (a.failover.ReplacedFor-heldReports).Milliseconds() {
		return l
	}
	if l.state == admin.ProtectionBlocked {
		return newLeg(l.route, replacedBlocked)
	}
	return newLeg(l.route, replacedUnknown)
}
