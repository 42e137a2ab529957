package pair

import (
	"strings"
	"testing"

	"lockstep/protocol/admin"
	site "lockstep/testkit/datacenter"
)

func TestStandbyFinishesAnInterruptedSwitchover(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		// This leaves what a kill between the handovers of two topics does, without depending on its timing.
		p.standby.must(t, "--suspend-failover 1h")
		p.source.awaitUnready(t, "suspended it until")
		results, err := p.standby.admin.ForceTopics(t.Context(), "dr", []string{"orders"}, nil, admin.Switchover)
		noError(t, err)
		noError(t, results[0].Err)
		p.standby.AwaitStopped(t, "dr", "orders")
		p.standby.must(t, "--suspend-failover 2h") // this writes an entry, which shows the topic that it has taken (V3)
		p.standby.Kill()
		p.source.must(t, "--resume-failover")
		p.source.awaitUnready(t, "acknowledges records alone")
		p.weak.AwaitMore(t, 10)

		p.swap()
		p.regain(t, p.source)
		p.standby.AwaitServiceListener(t, false)
	})
}

func TestReleasedSourceClosesAfterAForcedFailover(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		p.strong.Finish(t)
		p.weak.End()
		p.links(t, site.LinkResets, up, site.LinkResets)
		p.source.awaitUnready(t, "acknowledges records alone")
		p.source.awaitAck(t)
		p.standby.must(t, "--failover --force --wait")
		p.standby.AwaitServiceListener(t, true)
		p.source.AwaitServiceListener(t, true)

		t.Log("the source hears of the failover before the witness does")
		p.links(t, up, up, site.LinkResets)
		p.source.AwaitFailover(t, "not alone", func(a admin.AutomaticFailover) bool { return !strings.Contains(a.Reason, "acknowledges records alone") })
		p.links(t, up, up, up)
		p.source.AwaitServiceListener(t, false)
		p.standby.AwaitServiceListener(t, true)

		t.Log("the former source has the only copy once the other site is lost")
		p.standby.Kill()
		p.source.AwaitServiceListener(t, true)
	})
}

func TestPausedSourceReadsOfItsReplacementAtTheWitness(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		p.source.Freeze(t)
		p.standby.AwaitServiceListener(t, true)
		p.standby.must(t, "--resume-failover") // this writes an entry, so the source reads one from after the failover
		p.standby.Freeze(t)
		p.source.Thaw(t)
		p.source.awaitStatus(t, `"code": "replaced"`)
		p.standby.Thaw(t)
		p.swap()
		p.awaitReady(t)
	})
}
