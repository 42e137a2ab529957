package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
)

const failoverTimeout = 3 * time.Second

// witnessedPair is two sites with a witness, and two producers that write through the service listeners all the time.
type witnessedPair struct {
	source, standby *pairSite
	strong, weak    *dc.Load
}

// pairSite is administered with the clusterctl of the build that it runs.
type pairSite struct {
	*dc.Datacenter
	runs build
}

// startWitnessedPair sets the pair up with the release. No check runs --pair again.
func startWitnessedPair(t dc.T, released build) *witnessedPair {
	flags := slices.Concat(dc.WitnessFlags(dc.StartEtcd(t, 1).Endpoints()), dc.ServiceFlags())
	start := func(name string) *pairSite {
		args := slices.Concat(flags, []string{"--kafka-listen", fmt.Sprint("APPS://127.0.0.1:", dc.Ports(t, 1))})
		return &pairSite{dc.Start(t, process.Spec{Binary: released.Clusterd, Cluster: name, Brokers: 1, Under: oneThread, Args: args}), released}
	}
	p := &witnessedPair{source: start("east"), standby: start("west")}
	p.source.CreateTopic(t, "orders", partitions)
	p.source.CreateTopic(t, "orders-weak", 1)
	pairSites(t, released, p.source.Datacenter, p.standby.Datacenter, "orders.*", failoverTimeout)
	p.strong, p.weak = dc.ProduceToPair(t, loadRate, p.source.Datacenter, p.standby.Datacenter)
	p.awaitReady(t)
	return p
}

func pairSites(t dc.T, tool build, source, standby *dc.Datacenter, topics string, timeout time.Duration) {
	config := filepath.Join(t.TempDir(), "dr.properties")
	require(t, "write mirror settings", os.WriteFile(config, fmt.Appendf(nil, "lockstep.failover.timeout.ms=%d\n", timeout.Milliseconds()), 0o600))
	mirrors(t, tool, standby, "--pair", "--source-server", strings.Join(source.Bootstrap(), ","), "--topics", topics, "--mirror-config", config)
}

func (p *witnessedPair) swap() { p.source, p.standby = p.standby, p.source }

func (p *witnessedPair) awaitWrites(t dc.T) {
	p.strong.AwaitMore(t, 10)
	p.weak.AwaitMore(t, 5)
}

// awaitReady also requires that each site's clusterctl finds the other site healthy, and that only the source serves clients.
func (p *witnessedPair) awaitReady(t dc.T) {
	dc.AwaitPairReady(t, p.source.Datacenter, p.standby.Datacenter)
	awaitStatus(t, p.source.runs, p.standby.Datacenter)
	awaitStatus(t, p.standby.runs, p.source.Datacenter)
	p.source.AwaitServiceListener(t, true)
	p.standby.AwaitServiceListener(t, false)
	p.awaitWrites(t)
}

// upgrade restarts a site of a ready pair with another build.
func (p *witnessedPair) upgrade(t dc.T, site *pairSite, b build) {
	began := time.Now()
	require(t, "stop", site.Stop(dc.Patience))
	site.start(t, b)
	// On a busy machine the restart can outlast the timeout, and then the standby is right to take over.
	if site == p.source && time.Since(began) > failoverTimeout/2 {
		if site.AwaitFailover(t, "ready", func(a admin.AutomaticFailover) bool { return a.Ready }).Source != site.Cluster {
			t.Logf("%s took over while %s restarted", p.standby, site)
			p.swap()
		}
	}
	p.awaitReady(t)
}

// loseSource kills the source and waits until the producers write to the other site, which is then the source.
func (p *witnessedPair) loseSource(t dc.T) {
	p.source.Kill()
	p.swap()
	p.source.AwaitServiceListener(t, true)
	p.awaitWrites(t)
	t.Logf("%s took over from %s", p.source, p.standby)
}

// loseStandby kills the standby and waits until the source acknowledges records without it.
func (p *witnessedPair) loseStandby(t dc.T) {
	p.standby.Kill()
	p.source.AwaitFailover(t, "has released its standby", func(a admin.AutomaticFailover) bool {
		return !a.Ready && strings.Contains(a.Reason, sourceIsAlone)
	})
	p.awaitWrites(t)
	t.Logf("%s released %s", p.source, p.standby)
}

// regain starts the site that is down, and waits until the pair is ready.
func (p *witnessedPair) regain(t dc.T, site *pairSite, b build) {
	site.start(t, b)
	p.awaitReady(t)
}

// finish requires that no producer with acks=all gave up, and that both sites have every acknowledged record.
func (p *witnessedPair) finish(t dc.T) {
	p.strong.Finish(t)
	p.weak.End()
	p.strong.Check(t, p.source.Datacenter)
	p.weak.CheckLost(t, p.source.Datacenter)
	p.standby.SameLogAs(t, p.source.Datacenter, "orders", partitions)
	p.standby.SameLogAs(t, p.source.Datacenter, "orders-weak", 1)
}

func (s *pairSite) String() string { return fmt.Sprintf("%s (%s)", s.Cluster, s.runs.name) }

func (s *pairSite) start(t dc.T, b build) {
	s.Binary, s.runs = b.Clusterd, b
	s.Restart(t)
}

// decide runs --failover or --release-sync without --force.
func (s *pairSite) decide(t dc.T, verb string) (output string, code int) {
	return dc.Command(t, s.runs.Clusterctl, "mirrors", "--bootstrap-server", s.Bootstrap()[0], "--mirror", "dr", verb)
}

func (s *pairSite) mustDecide(t dc.T, verb string) {
	if out, code := s.decide(t, verb); code != 0 {
		t.Fatalf("%s at %s: exit code %d\n%s", verb, s, code, out)
	}
}

// mustRefuse needs the reason, because a site that cannot read the other's entry refuses too.
func (s *pairSite) mustRefuse(t dc.T, verb, reason string) {
	if out, code := s.decide(t, verb); code == 0 || !strings.Contains(strings.Join(strings.Fields(out), " "), reason) {
		t.Fatalf("%s at %s: exit code %d, want a refusal with %q\n%s", verb, s, code, reason, out)
	}
}
