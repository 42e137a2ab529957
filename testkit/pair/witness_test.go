package pair

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
	"lockstep/testkit/binaries"
	site "lockstep/testkit/datacenter"
)

var (
	failoverTimeout = flag.Duration("failover-timeout", 3*time.Second, "lockstep.failover.timeout.ms of the witness tests")
	linksReset      = flag.Bool("links-reset", false, "run the witness tests with links that reset connections, too")
	siteLosses      = flag.Int("site-losses", 2, "how many sites TestSitesAreLostInTurn loses")
)

// witnessedPair is two sites and a witness, each in a network namespace. Two stock producers, with acks=all and acks=1,
// write through the service listeners all the time.
type witnessedPair struct {
	*site.Network
	source, standby *witnessedSite
	witness         *binaries.EtcdCluster
	strong, weak    *site.Load
	mayRepeat       int // records that the acks=all producer had in flight when a site forgot it
}

type witnessedSite struct {
	*datacenter
	place site.Place
	etcd  *binaries.EtcdCluster // of a multi-node site
}

func etcdAt(t *testing.T, place site.Place) *binaries.EtcdCluster {
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: t.TempDir(), Members: 1, Host: place.Host, Under: place.Under})
	noError(t, err)
	t.Cleanup(etcd.Close)
	return etcd
}

// withWitness runs test on a pair that is ready. nodes is 0 for single-process sites.
func withWitness(t *testing.T, nodes int, test func(*witnessedPair)) {
	withWitnessOn(t, nodes, func() string { return "" }, test)
}

// withWitnessOn takes the source's data directory from dir, which runs inside the namespaces.
func withWitnessOn(t *testing.T, nodes int, dir func() string, test func(*witnessedPair)) {
	t.Parallel()
	network := site.InNamespaces(t, 3)
	if network == nil {
		return
	}
	p := &witnessedPair{Network: network, witness: etcdAt(t, network.Places[2])}
	p.source, p.standby = p.startSite(t, "east", network.Places[0], nodes, dir()), p.startSite(t, "west", network.Places[1], nodes, "")
	p.source.createTopic(t, "orders", 3)
	p.source.createTopic(t, "orders-weak", 1)
	timeout := fmt.Sprint(failoverTimeout.Milliseconds())
	p.source.CreateMirror(t, "dr", p.standby.Datacenter, "lockstep.failover.timeout.ms", timeout)
	p.standby.CreateMirror(t, "dr", p.source.Datacenter, "lockstep.failover.timeout.ms", timeout)
	p.standby.awaitMirrors(t, "--start --mirror dr --topics orders.* --sync")
	p.awaitReady(t)
	p.strong, p.weak = site.ProduceToPair(t, 100, p.source.Datacenter, p.standby.Datacenter)
	p.awaitWrites(t)
	test(p)
	p.strong.Finish(t)
	p.weak.End()
	if twice := p.strong.CheckLost(t, p.source.Datacenter).Duplicated; twice > p.mayRepeat {
		t.Errorf("%d acknowledged records are there twice, want at most %d", twice, p.mayRepeat)
	}
	p.weak.CheckLost(t, p.source.Datacenter)
}

func (p *witnessedPair) startSite(t *testing.T, cluster string, place site.Place, nodes int, dir string) *witnessedSite {
	service := func(id int32) []string {
		return []string{"--kafka-listen", fmt.Sprintf("APPS://%s:%d", place.Host, 9091+id)}
	}
	spec := process.Spec{Cluster: cluster, Brokers: max(nodes, 1), Host: place.Host, Under: place.Under, Dir: dir,
		Args: slices.Concat([]string{"--insecure-listen"}, site.ServiceFlags(), site.WitnessFlags(p.witness.Endpoints()))}
	if nodes == 0 {
		spec.Args = append(spec.Args, service(1)...)
		return &witnessedSite{datacenter: start(t, spec), place: place}
	}
	etcd := etcdAt(t, place)
	d := site.StartNodes(t, spec, site.NodeOptions{Etcd: etcd.Endpoints(), Args: service})
	return &witnessedSite{&datacenter{d, d.Admin}, place, etcd}
}

// links sets the three links: between the sites, from the source to the witness, and from the standby to the witness.
func (p *witnessedPair) links(t *testing.T, between, source, standby site.Link) {
	p.Set(t, p.source.place, p.Places[2], source)
	p.Set(t, p.standby.place, p.Places[2], standby)
	p.Set(t, p.source.place, p.standby.place, between)
}

func (p *witnessedPair) heal(t *testing.T) {
	t.Helper()
	p.links(t, site.LinkUp, site.LinkUp, site.LinkUp)
	p.awaitReady(t)
	p.awaitWrites(t)
}

func (p *witnessedPair) swap() { p.source, p.standby = p.standby, p.source }

func (s *witnessedSite) awaitUnready(t *testing.T, reason string) {
	t.Helper()
	s.AwaitFailover(t, "not ready because "+reason, func(a admin.AutomaticFailover) bool { return !a.Ready && strings.Contains(a.Reason, reason) })
}

func (p *witnessedPair) awaitReady(t *testing.T) {
	t.Helper()
	site.AwaitPairReady(t, p.source.Datacenter, p.standby.Datacenter)
}

func (p *witnessedPair) awaitWrites(t *testing.T) {
	t.Helper()
	p.strong.AwaitMore(t, 20)
	p.weak.AwaitMore(t, 10)
}

// awaitAck returns when the site has acknowledged a write on the listener that is always open.
func (s *witnessedSite) awaitAck(t *testing.T) {
	t.Helper()
	eventually(t, s.Cluster+" accepts writes", func() (string, bool) {
		answer := s.Produce(t, "orders", 0, site.AcksAll(100*time.Millisecond, "probe"))
		return answer.String(), answer.Code == perr.None
	})
}

// staysBlocked fails if the site acknowledges a write within two failover timeouts.
func (s *witnessedSite) staysBlocked(t *testing.T) {
	t.Helper()
	s.StaysBlocked(t, "orders", 2**failoverTimeout)
}

// staysStandby fails if the site takes over within two failover timeouts.
func (s *witnessedSite) staysStandby(t *testing.T) {
	t.Helper()
	s.StaysStandby(t, "dr", "orders", 2**failoverTimeout)
}

func (s *witnessedSite) command(t *testing.T, line string) (string, int) {
	t.Helper()
	return clusterctl(t, append([]string{"mirrors", "--bootstrap-server", strings.Join(s.Bootstrap(), ","), "--mirror", "dr"}, strings.Fields(line)...)...)
}

func (s *witnessedSite) must(t *testing.T, line string) {
	t.Helper()
	if output, code := s.command(t, line); code != 0 {
		t.Fatalf("%s at %s: exit code %d\n%s", line, s.Cluster, code, output)
	}
}

func (s *witnessedSite) refuses(t *testing.T, line, reason string) {
	t.Helper()
	if output, code := s.command(t, line); code == 0 || !strings.Contains(output, reason) {
		t.Fatalf("%s at %s: exit code %d, want a refusal with %q\n%s", line, s.Cluster, code, reason, output)
	}
}

// forLinkFaults runs a test with links that go silent and, on request, with links that reset connections.
func forLinkFaults(t *testing.T, nodes int, test func(t *testing.T, p *witnessedPair, down site.Link)) {
	t.Parallel()
	kinds := []site.Link{site.LinkSilent}
	if *linksReset {
		kinds = append(kinds, site.LinkResets)
	}
	for _, down := range kinds {
		t.Run(down.String(), func(t *testing.T) { withWitness(t, nodes, func(p *witnessedPair) { test(t, p, down) }) })
	}
}

// lose takes a site off the network and kills it. regain undoes that.
func (p *witnessedPair) lose(t *testing.T, s *witnessedSite, down site.Link) {
	if s == p.source {
		p.links(t, down, down, site.LinkUp)
	} else {
		p.links(t, down, site.LinkUp, down)
	}
	s.Kill()
}

func (p *witnessedPair) regain(t *testing.T, s *witnessedSite) {
	t.Helper()
	p.links(t, site.LinkUp, site.LinkUp, site.LinkUp)
	s.restart(t)
	p.heal(t)
}
