package compat

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/actors/core"
	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
)

// nodeSites are two three-node sites with a SYNC mirror from east to west, and a plain and a transactional producer.
// From 0.3 on they can have a witness, where controllers of both versions then write the same entry in turn.
type nodeSites struct {
	east, west *dc.Datacenter
	load       *dc.Load
	round      int
	witnessed  bool
	movesAside bool // the release renames the copy of a recreated topic

	stopTransactions func() (committed []string, err error)
	committed        []string
}

func startNodeSites(t dc.T, released build, witnessed bool) *nodeSites {
	options := dc.NodeOptions{Etcd: dc.StartEtcd(t, 1).Endpoints()}
	if witnessed {
		flags := dc.WitnessFlags(dc.StartEtcd(t, 1).Endpoints())
		options.Args = func(int32) []string { return flags }
	}
	s := &nodeSites{
		east:      dc.StartNodes(t, siteSpec("east", released, compactNever), options),
		west:      dc.StartNodes(t, siteSpec("west", released, compactNever), options),
		witnessed: witnessed, movesAside: released.since(release03),
	}
	createTopics(t, s.east)
	s.east.CreateTopic(t, "load", 3)
	s.east.CreateTopic(t, "load-transactions", partitions)
	topics := strings.Join(mirroredTopics, "|") + "|load.*|scratch-.*"
	if witnessed {
		pairSites(t, released, s.east, s.west, topics, time.Hour) // a slow restart must not cause a release
	} else {
		startMirror(t, released, s.east, s.west, topics)
	}
	s.load = s.east.ProduceAt(t, loadRate, "load")
	s.stopTransactions = startTransactions(t, s.east, "load-transactions")
	s.work(t)
	return s
}

// work makes the controllers of both sites write each common kind of control event.
func (s *nodeSites) work(t dc.T) {
	s.round++
	writeRound(t, s.east, s.round)
	awaitMirror(t, s.east, s.west)

	scratch := fmt.Sprint("scratch-", s.round)
	createAndWrite(t, s.east, scratch)
	oldCopy := core.OldCopyName(scratch, s.west.AwaitSync(t, "dr", scratch).TopicId)
	_, err := kadm.NewClient(s.east.Admin.Kafka).DeleteTopic(t.Context(), scratch)
	require(t, "delete "+scratch, err)
	createAndWrite(t, s.east, scratch)
	if s.movesAside {
		awaitDeleted(t, s.west, oldCopy)
		s.west.AwaitSync(t, "dr", scratch)
	}
	if s.witnessed {
		dc.AwaitPairReady(t, s.east, s.west)
	}
	s.load.AwaitMore(t, 10)
}

func createAndWrite(t dc.T, site *dc.Datacenter, topic string) {
	site.CreateTopic(t, topic, 1)
	client := site.Client(t, kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), dc.Patience)
	defer cancel()
	require(t, "produce to the new topic "+topic, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("first")}).FirstErr())
}

func (s *nodeSites) endTransactions(t dc.T) {
	committed, err := s.stopTransactions()
	require(t, "transactional load", err)
	s.committed = append(s.committed, committed...)
}

// finish requires that no produce or transaction failed and that both sites have every acknowledged record.
func (s *nodeSites) finish(t dc.T) {
	s.work(t)
	// Finish cancels the record that waits for its turn, which would count as failed.
	if failed, err := s.load.Failed(); failed > 0 {
		t.Errorf("%d produces failed: %v", failed, err)
	}
	s.load.Finish(t)
	s.load.Check(t, s.east)
	s.west.SameLogAs(t, s.east, "load", 3)
	s.endTransactions(t)
	awaitCommitted(t, s.east, "load-transactions", s.committed)
	awaitCommitted(t, s.west, "load-transactions", s.committed)
	t.Logf("both sites have exactly the %d committed transactions", len(s.committed))
	for _, n := range slices.Concat(s.east.Nodes, s.west.Nodes) {
		checkNoErrorLogged(t, n.Datacenter)
	}
}

// checkRollingUpgrade upgrades the destination and then the source, one node at a time. At each site an upgraded node
// is the controller for a while, and then a node of the release has to take over from it.
func checkRollingUpgrade(t dc.T, released, current build) {
	s := startNodeSites(t, released, released.since(release03))
	before, began := s.west.AwaitSync(t, "dr", "load"), time.Now()
	for _, site := range []*dc.Datacenter{s.west, s.east} {
		first := site.Node(site.Controller(t).ID%3 + 1)
		restartNode(t, site, first, current)
		// The other two nodes race for the role whenever the controller leaves.
		dc.Eventually(t, "the upgraded node of "+site.Cluster+" is elected", func() (string, bool) {
			controller := site.Controller(t)
			if controller != first {
				restartNode(t, site, controller, released)
			}
			return fmt.Sprint("node ", controller.ID), controller == first
		})
		s.work(t)

		facts := mustInventory(t, site)
		restartNode(t, site, first, current)
		awaitFacts(t, site, facts)
		s.work(t)
		t.Logf("%s: node %d, of the release, is the controller after upgraded node %d", site.Cluster, site.Controller(t).ID, first.ID)

		if site == s.west && !s.movesAside && hasOldCopy(t, site) {
			t.Errorf("west moved a copy aside, which its nodes of the release cannot read")
		}

		facts = mustInventory(t, site)
		for _, n := range site.Nodes {
			if n != first {
				restartNode(t, site, n, current)
			}
		}
		awaitFacts(t, site, facts)
	}
	if now := s.west.AwaitSync(t, "dr", "load"); now.Generation != before.Generation {
		t.Errorf("the topic was demoted: %s", dc.Sight(now))
	}
	upgraded := time.Now()
	s.finish(t)
	dc.Eventually(t, "west uses the new formats", func() (string, bool) { return "no copy was moved aside", hasOldCopy(t, s.west) })
	s.checkCoverage(t, current, began, upgraded)
	if s.witnessed {
		s.east.Kill()
		mirrors(t, current, s.west, "--failover", "--mirror", "dr", "--wait")
		s.load.Check(t, s.west)
	}
}

// hasOldCopy reports whether the copy of a recreated topic was renamed, which takes a control event of feature level 2.
func hasOldCopy(t dc.T, site *dc.Datacenter) bool {
	copies, err := admin.OldCopies(t.Context(), site.Admin.Kafka)
	require(t, "list old copies", err)
	return len(copies) > 0
}

// checkCoverage requires the journals to prove that every ack of the period waited for the destination.
func (s *nodeSites) checkCoverage(t dc.T, tool build, since, until time.Time) {
	for _, topic := range []string{"load", "load-transactions"} {
		out, code := dc.Command(t, tool.Clusterctl, "audit", "coverage", "--http", s.east.HTTP, "--http", s.west.HTTP, "--topic", topic,
			"--since", since.Format(time.RFC3339Nano), "--until", until.Format(time.RFC3339Nano))
		if code != 0 {
			t.Errorf("%s was not protected throughout the upgrade:\n%s", topic, out)
			return
		}
	}
	t.Logf("the audit finds no gap in coverage during the %.0f s of the upgrade", until.Sub(since).Seconds())
}

// restartNode starts the node again only when the others have a controller, so that it cannot succeed itself.
func restartNode(t dc.T, site *dc.Datacenter, n *dc.Node, b build) {
	require(t, "stop", n.Stop(dc.Patience))
	site.Controller(t)
	n.Binary = b.Clusterd
	n.Launch(t)
	site.AwaitReady(t)
}

// checkUpgradeAfterOutage kills every node of both sites under load, and starts the working tree on their directories
// and their etcd.
func checkUpgradeAfterOutage(t dc.T, released, current build) {
	s := startNodeSites(t, released, false)
	sites := []*dc.Datacenter{s.west, s.east}
	before := [][]string{mustInventory(t, s.west), mustInventory(t, s.east)}
	// The client gives up a commit while no node listens, so one transaction stays open across the outage instead.
	s.endTransactions(t)
	open := transactionalClient(t, s.east, "open")
	require(t, "begin", open.BeginTransaction(), writeEachPartition(t.Context(), open, "load-transactions", "open"))
	for _, site := range sites {
		site.Kill()
	}
	for _, n := range slices.Concat(s.west.Nodes, s.east.Nodes) {
		n.Binary = current.Clusterd
		n.Launch(t)
	}
	for i, site := range sites {
		site.AwaitReady(t)
		awaitFacts(t, site, before[i])
	}
	require(t, "commit the transaction that the release began", open.EndTransaction(t.Context(), kgo.TryCommit))
	s.committed = append(s.committed, "open")
	s.stopTransactions = startTransactions(t, s.east, "load-transactions")
	s.finish(t)
}
