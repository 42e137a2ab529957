package pair

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	site "lockstep/testkit/datacenter"
)

// These tests follow the two failure tables of docs/automatic-failover.md.

const up = site.LinkUp

func TestEveryStateOfTheThreeLinks(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		t.Log("the witness is lost to one site or both: nothing stops")
		for _, toWitness := range [][2]site.Link{{down, up}, {down, down}, {up, down}} {
			p.links(t, up, toWitness[0], toWitness[1])
			p.source.awaitUnready(t, "witness")
			p.standby.awaitUnready(t, "witness")
			p.awaitWrites(t)
		}
		p.standby.staysStandby(t)
		if p.heal(t); strings.Contains(p.source.Log(), "mirror released") {
			t.Error("the source released the mirror")
		}
		if failed, err := p.weak.Failed(); failed > 0 {
			t.Errorf("%d produces failed: %v", failed, err)
		}

		for _, standby := range []site.Link{up, down} {
			t.Logf("the source reaches the witness, and the standby's link to it is %s: the source releases", standby)
			p.links(t, down, up, standby)
			p.source.awaitUnready(t, "acknowledges records alone")
			p.awaitWrites(t)
			p.standby.staysStandby(t)
			p.heal(t)
		}

		t.Log("all links are down: producers wait until one returns")
		p.links(t, down, down, down)
		p.source.staysBlocked(t)
		p.source.awaitService(t, false, "")
		p.links(t, down, up, down)
		p.awaitWrites(t)
		p.heal(t)

		t.Log("only the standby reaches the witness: the source closes its listener, and the standby takes over")
		p.links(t, down, down, up)
		p.standby.awaitAck(t)
		p.source.awaitService(t, false, "")
		p.awaitWrites(t)
		p.links(t, down, up, up)
		p.source.staysBlocked(t)
		p.swap()
		p.heal(t)
	})
}

// TestSitesAreLostInTurn logs its times without checking them. Measure with -failover-timeout 10s -site-losses 20.
func TestSitesAreLostInTurn(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		lose := func(s, survivor *witnessedSite, down site.Link) {
			lost := time.Now()
			p.lose(t, s, down)
			survivor.awaitAck(t)
			t.Logf("%s accepted a write %.1f s after the loss of the %s (links: %s)", survivor.Cluster, time.Since(lost).Seconds(),
				map[bool]string{true: "source", false: "destination"}[s == p.source], down)
			p.awaitWrites(t)
		}
		kinds := []site.Link{site.LinkSilent, site.LinkResets}
		for i := range *siteLosses {
			lose(p.source, p.standby, kinds[(i+i/2)%2])
			p.swap()
			p.regain(t, p.standby)
			sync, err := p.source.admin.DescribeMetadata(t.Context(), "dr", false)
			noError(t, err)
			for _, w := range sync.Warnings {
				if w.CleanupSuspended {
					t.Errorf("the cleanup of %s is still suspended", w.Topic)
				}
			}
		}
		for _, down := range kinds {
			lose(p.standby, p.source, down)
			p.regain(t, p.standby)
		}
	})
}

func TestNoFailoverWhileRecordsAreAtOneSite(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		for _, row := range []struct{ change, reason, undo string }{
			{"--alter --async --topics orders", "ASYNC", "--alter --sync --topics orders"},
			{"--pause --topics orders", "paused", "--resume --topics orders"},
		} {
			p.standby.must(t, row.change)
			p.standby.awaitUnready(t, "orders")
			p.lose(t, p.source, down)
			p.standby.staysStandby(t)
			p.standby.refuses(t, "--failover", row.reason)
			p.standby.must(t, row.undo)
			p.standby.refuses(t, "--failover", "CATCHING_UP")
			p.regain(t, p.source)
		}

		t.Log("the source is lost while it is alone")
		p.links(t, down, up, up)
		p.standby.awaitUnready(t, "acknowledges records alone")
		p.awaitWrites(t)
		p.strong.Finish(t)
		p.weak.End()
		p.lose(t, p.source, down)
		p.standby.staysStandby(t)
		p.standby.refuses(t, "--failover", "acknowledges records alone")
		p.standby.must(t, "--failover --force --wait")
		p.standby.awaitAck(t)
		// The records that the operator gave up are still at the old source, which does not rejoin.
		p.links(t, up, up, up)
		p.source.restart(t)
		p.source.awaitUnready(t, "neither site mirrors the other")
	})
}

func TestOneOfTwoOperatorsWins(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		p.standby.refuses(t, "--failover --topics orders", "moves as a whole")
		for range 2 {
			p.links(t, down, up, up)
			var released, failedOver string
			var releaseCode, failoverCode int
			var operators sync.WaitGroup
			operators.Go(func() { failedOver, failoverCode = p.standby.command(t, "--failover") })
			operators.Go(func() { released, releaseCode = p.source.command(t, "--release-sync") })
			operators.Wait()
			switch {
			case releaseCode == 0 && failoverCode != 0 && strings.Contains(failedOver, "the source acknowledges records alone"):
			case failoverCode == 0 && releaseCode != 0 && strings.Contains(released, "the destination has taken over"):
				p.source.staysBlocked(t)
				p.swap()
			default:
				t.Fatalf("the release got:\n%s\nthe failover got:\n%s", released, failedOver)
			}
			p.heal(t)
		}
	})
}

func TestStandbyIsNotReadyOnceAReleaseHasReturned(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		p.links(t, down, up, up) // so that the standby learns of it only from the witness
		_, err := p.source.Admin.Release(soon(t), "dr", nil, admin.ReleaseOptions{Hold: true})
		noError(t, err)
		if status, err := p.standby.Admin.AutomaticFailover(soon(t)); err != nil || status.Ready {
			t.Errorf("the standby says %+v, %v", status, err)
		}
	})
}

func TestWitnessThatLostDataDecidesNothing(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		backup := filepath.Join(t.TempDir(), "backup")
		noError(t, p.witness.Snapshot(backup))
		for _, loseData := range []func() error{func() error { return p.witness.Restore(backup) }, p.witness.Wipe} {
			p.links(t, down, up, up)
			p.standby.awaitUnready(t, "acknowledges records alone")
			p.awaitWrites(t)
			p.links(t, down, down, up)
			noError(t, loseData())
			p.standby.awaitUnready(t, "witness")
			p.standby.staysStandby(t)
			p.standby.refuses(t, "--failover", "the witness")
			p.heal(t)
		}
	})
}

func TestAnotherDestinationIsNotReleased(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		north := start(t, process.Spec{Cluster: "north", Brokers: 1, Args: []string{"--insecure-listen"}})
		north.createMirror(t, "archive", p.source.datacenter)
		north.startSync(t, "archive", "orders")
		north.awaitSync(t, "archive", "orders")
		p.source.awaitUnready(t, "also waits for mirror archive of cluster north")
		p.standby.awaitUnready(t, "also waits for mirror archive of cluster north")
		north.Kill()
		p.source.staysBlocked(t)
		p.source.Release(t, "archive")
		p.heal(t)
	})
}

func TestMultiNodeSitesWithAWitness(t *testing.T) {
	forLinkFaults(t, 3, func(t *testing.T, p *witnessedPair, down site.Link) {
		t.Log("the source is lost")
		p.lose(t, p.source, down)
		p.standby.awaitAck(t)
		p.swap()
		p.regain(t, p.standby)

		t.Log("the source is lost, and the standby changes its controller")
		controller := p.standby.Controller(t)
		p.lose(t, p.source, down)
		controller.Kill()
		controller.Restart(t)
		p.standby.awaitAck(t)
		p.swap()
		p.regain(t, p.standby)
	})
}
