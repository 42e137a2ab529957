package compat

import (
	dc "lockstep/testkit/datacenter"
)

// What a site says when the other one's entry at the witness rules out its decision.
const (
	sourceIsAlone   = "acknowledges records alone"
	standbyTookOver = "the destination has taken over"
)

// undecidedFor is longer than a site waits before an automatic decision.
const undecidedFor = failoverTimeout * 3 / 2

func checkStandbyUpgradedFirst(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	checkSiteBySite(t, p, p.standby, p.source, current)
}

func checkSourceUpgradedFirst(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	checkSiteBySite(t, p, p.source, p.standby, current)
}

// checkSiteBySite lets each version take over from the other and release it. The second time, the lost site returns while
// the survivor is down, so that only the witness can tell it what happened. The two orders give each version both parts.
func checkSiteBySite(t dc.T, p *witnessedPair, first, second *pairSite, current build) {
	p.upgrade(t, first, current)

	p.loseSource(t)
	p.regain(t, p.standby, p.standby.runs)
	p.loseStandby(t)
	p.regain(t, p.standby, p.standby.runs)

	p.loseSource(t)
	p.returnAlone(t, p.standby.runs, "--release-sync", standbyTookOver)
	p.regain(t, p.source, p.source.runs)
	p.loseStandby(t)
	p.returnAlone(t, p.standby.runs, "--failover", sourceIsAlone)
	p.regain(t, p.source, p.source.runs)

	p.upgrade(t, second, current)
	p.loseSource(t)
	p.regain(t, p.standby, current)
	p.finish(t)
}

// returnAlone kills a source that has acknowledged records alone, and starts the other site. That site lacks the records,
// so it must refuse to go on by itself.
func (p *witnessedPair) returnAlone(t dc.T, b build, verb, reason string) {
	p.source.Kill()
	p.standby.start(t, b)
	p.standby.mustRefuse(t, verb, reason)
	p.standby.AwaitServiceListener(t, false)
}

// In the remaining cases the working tree starts while the other site is down, so both entries at the witness are the release's.

// checkFailoverOnReleasedKeys starts the standby. Its entry shows that it was ready, so it takes over by itself (V20).
func checkFailoverOnReleasedKeys(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	p.standby.Kill()
	p.source.Kill()
	p.standby.start(t, current)
	p.swap()
	p.awaitWrites(t)
	p.regain(t, p.standby, released)
	p.finish(t)
}

// checkReleaseOnReleasedKeys starts the source. It waits for an operator, who needs no --force.
func checkReleaseOnReleasedKeys(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	p.source.Kill()
	p.standby.Kill()
	p.source.start(t, current)
	p.source.StaysBlocked(t, "orders", undecidedFor)
	p.source.mustDecide(t, "--release-sync")
	p.awaitWrites(t)
	p.regain(t, p.standby, released)
	p.finish(t)
}

func checkUpgradeAfterTakeover(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	p.loseSource(t)
	checkUpgradeWhileAlone(t, p, current, "--release-sync", standbyTookOver)
}

func checkUpgradeAfterRelease(t dc.T, released, current build) {
	p := startWitnessedPair(t, released)
	p.loseStandby(t)
	checkUpgradeWhileAlone(t, p, current, "--failover", sourceIsAlone)
}

// checkUpgradeWhileAlone requires that a decision of the release binds the working tree: the lost site refuses the opposite
// one, and the survivor goes on alone.
func checkUpgradeWhileAlone(t dc.T, p *witnessedPair, current build, verb, reason string) {
	p.returnAlone(t, current, verb, reason)
	p.standby.Kill()
	p.source.start(t, current)
	p.awaitWrites(t)
	p.regain(t, p.standby, current)
	p.finish(t)
}
