package pair

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lockstep/clusterd/process"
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

func TestRestartedSurvivorWaitsForAnOperator(t *testing.T) {
	forLinkFaults(t, 0, func(t *testing.T, p *witnessedPair, down site.Link) {
		p.standby.Kill()
		p.lose(t, p.source, down)
		p.standby.restart(t)
		p.standby.staysStandby(t)
		p.standby.must(t, "--failover --wait")
		p.swap()
		p.regain(t, p.standby)

		p.source.Kill()
		p.lose(t, p.standby, down)
		flags := p.source.Args
		p.source.Args = slices.Delete(slices.Clone(flags), slices.Index(flags, "--witness-etcd"), slices.Index(flags, "--witness-etcd")+2)
		p.source.restart(t)
		p.source.refuses(t, "--release-sync", "runs without it")
		p.source.Kill()
		p.source.Args = flags
		p.source.restart(t)
		p.source.staysBlocked(t)
		p.source.must(t, "--release-sync")
		p.regain(t, p.standby)
	})
}

func TestAnotherDestinationIsNotReleased(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		north := start(t, process.Spec{Cluster: "north", Brokers: 1, Args: []string{"--insecure-listen"}})
		north.createMirror(t, "archive", p.source.datacenter)
		north.startSync(t, "archive", "orders")
		north.awaitSync(t, "archive", "orders")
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
		p.standby.awaitUnready(t, "has not confirmed")
		p.standby.staysStandby(t)
		p.standby.must(t, "--failover --wait")
		p.swap()
		p.regain(t, p.standby)
	})
}

func TestRestoredSitesWithAWitness(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		backUp := func(s *witnessedSite) (restore func()) {
			backup := s.backUp(t)
			p.heal(t)
			return func() {
				s.Kill()
				noError(t, os.RemoveAll(s.Dir))
				noError(t, os.CopyFS(s.Dir, os.DirFS(backup)))
				s.restart(t)
			}
		}
		restoreSource, restoreStandby := backUp(p.source), backUp(p.standby)

		t.Log("a restored standby does not take over without --force")
		p.standby.AwaitTopic(t, "dr", "orders", "a newer claim", newerThan(time.Now().Add(2*time.Second)))
		p.source.Kill()
		restoreStandby()
		p.standby.awaitUnready(t, "restored from a backup")
		p.standby.refuses(t, "--failover", "restored from a backup")
		p.regain(t, p.source)

		t.Log("a former source rejoins although its backup predates the news of the failover")
		p.source.Kill()
		p.standby.awaitAck(t)
		p.swap()
		p.regain(t, p.standby)
		restoreSource()
		p.heal(t)

		t.Log("a restored source acknowledges nothing until an operator decides")
		restoreSource = backUp(p.source)
		p.awaitWrites(t)
		restoreSource()
		// The restored source rejects the producer's sequence numbers, so it sends its batch in flight again under new ones.
		p.mayRepeat = int(p.strong.Client.BufferedProduceRecords())
		p.source.awaitUnready(t, "the source has lost records")
		p.source.staysBlocked(t)
		p.standby.must(t, "--failover --force --wait")
		p.swap()
		// A blocked write has an offset at which the other site has an acknowledged record, so its topic is DIVERGED again.
		for _, topic := range []string{"orders", "orders-weak"} {
			settled := func(d site.Described) bool { return d.Phase == "DIVERGED" || d.Phase == "SYNC" }
			// A cut can uncover an earlier record that differs. The command then lists that one, and must be repeated.
			for attempt := 0; p.standby.AwaitTopic(t, "dr", topic, "DIVERGED or SYNC", settled).Phase == "DIVERGED"; attempt++ {
				if output, code := p.standby.command(t, "--recover --accept-source --topics "+topic); code != 0 && (attempt == 3 || !strings.Contains(output, "is DIVERGED")) {
					t.Fatalf("attempt %d to recover %s: exit code %d\n%s", attempt, topic, code, output)
				}
			}
		}
		p.heal(t)
	})
}

func newerThan(at time.Time) func(site.Described) bool {
	return func(d site.Described) bool { return d.ClaimTimeMs > at.UnixMilli() }
}
