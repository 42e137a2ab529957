package pair

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	dc "lockstep/testkit/datacenter"
	proxy "lockstep/testkit/wire"
)

// threeBalancedNodes matches the list of a site whose three nodes share six partitions.
const threeBalancedNodes = `(?s)(live\S* +6/6 +2\b.*){3}`

func startWithShortLease(t *testing.T, o dc.NodeOptions) *dc.Datacenter {
	t.Helper()
	return dc.StartNodes(t, process.Spec{Cluster: "east", Args: []string{"--node-lease", "2s"}}, o)
}

func awaitBrokerList(t *testing.T, asked *dc.Node, pattern string) {
	t.Helper()
	dc.Eventually(t, "the list matches "+pattern, func() (string, bool) {
		out, _ := dc.Clusterctl(t, "brokers", "list", "--http", asked.HTTP)
		return out, regexp.MustCompile(pattern).MatchString(out)
	})
}

func changeNode(t *testing.T, asked *dc.Node, args string) {
	t.Helper()
	dc.MustClusterctl(t, strings.Fields("brokers "+args+" --http "+asked.HTTP)...)
}

func awaitUnready(t *testing.T, n *dc.Node, reason string) {
	t.Helper()
	dc.Eventually(t, fmt.Sprintf("node %d is unready: %s", n.ID, reason), func() (string, bool) {
		code, body := n.Get(t, "/readyz")
		return body, code == http.StatusServiceUnavailable && strings.Contains(body, reason)
	})
}

func healWires(t *testing.T, wires ...*proxy.Wire) {
	t.Helper()
	for _, w := range wires {
		noError(t, w.Heal())
	}
}

func TestTwoNodesSufficeAfterSIGTERMOfAll(t *testing.T) {
	t.Parallel()
	d := startWithShortLease(t, dc.NodeOptions{})
	d.CreateTopic(t, "orders", 6)
	load := d.ProduceAt(t, 200, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	load.AwaitMore(t, 20)
	noError(t, d.Stop(dc.Patience))
	d.Node(1).Restart(t)
	d.Node(2).Restart(t)
	awaitBrokerList(t, d.Node(1), `(?s)(live\S* +6/6 .*){2}`)
	load.AwaitMore(t, 20)

	// Stopped in turn, the last node is the only member of every ISR.
	d.Node(3).Restart(t)
	awaitBrokerList(t, d.Node(1), threeBalancedNodes)
	for _, n := range d.Nodes {
		noError(t, n.Stop(dc.Patience))
	}
	d.Node(1).Restart(t)
	d.Node(2).Restart(t)
	awaitBrokerList(t, d.Node(1), `(?s)(live\S* +6/6 .*){2}`)
	load.AwaitMore(t, 20)
	load.Finish(t)
	load.Check(t, d)
}

func TestFencedNodeIsUnreadyUnlessOnlyEtcdIsDown(t *testing.T) {
	t.Parallel()
	d := startWithShortLease(t, dc.NodeOptions{Proxied: true})
	d.CreateTopic(t, "orders", 6)
	d.AwaitReady(t)
	other := d.Controller(t)
	n := d.Node(other.ID%3 + 1)
	for _, cut := range [][]*proxy.Wire{n.EtcdWires, append(d.PeerWires(n.ID), n.EtcdWires...)} {
		for _, w := range cut {
			w.Close()
		}
		// A node stops trusting its lease before etcd ends it, so only another node can tell when it has left and returned.
		awaitUnready(t, n, "fenced")
		awaitBrokerList(t, other, fmt.Sprintf(`(?m)^%d .*down`, n.ID))
		healWires(t, cut...)
		awaitBrokerList(t, other, `(?s)(live\S* +6/6 .*){3}`)
		d.AwaitReady(t)
	}

	for _, n := range d.Nodes {
		n.EtcdWires[0].Close()
	}
	for _, n := range d.Nodes {
		awaitBrokerList(t, n, "has no lease")
		if code, body := n.Get(t, "/readyz"); code != http.StatusOK {
			t.Errorf("node %d without etcd: %d %s", n.ID, code, body)
		}
	}
}

func TestLeadershipWaitsForAPeerWithAStaleAddress(t *testing.T) {
	t.Parallel()
	d := startWithShortLease(t, dc.NodeOptions{Proxied: true})
	controller := d.Controller(t)
	restarted := d.Node(controller.ID%3 + 1)
	peer := d.Node(restarted.ID%3 + 1)
	d.CreateTopic(t, "orders", 6)
	noError(t, restarted.Stop(dc.Patience))
	stale := d.PeerWire(min(restarted.ID, peer.ID), max(restarted.ID, peer.ID))
	stale.Close()
	restarted.Restart(t)
	awaitUnready(t, restarted, "waiting for a connection")

	// It catches up with the controller's partitions, one of which it would lead.
	awaitBrokerList(t, controller, fmt.Sprintf(`(?m)^%d .*live +3/6 +0\b`, restarted.ID))
	for index := range int32(6) {
		if a := d.Produce(t, "orders", index, dc.AcksAll(3*time.Second, "x")); a.Err != nil || a.Code != 0 || d.Partition(t, "orders", index).Leader == restarted.ID {
			t.Fatalf("partition %d: %s, %+v", index, a, d.Partition(t, "orders", index))
		}
	}
	healWires(t, stale)
	awaitBrokerList(t, controller, threeBalancedNodes)
	restarted.AwaitReady(t)
}

func TestSiteEndsBalancedAfterAnAbsenceAndAnUndoneDrain(t *testing.T) {
	t.Parallel()
	// The drain below must begin within the lease of the killed node.
	d := dc.StartNodes(t, process.Spec{Cluster: "east", Args: []string{"--node-lease", "8s"}}, dc.NodeOptions{})
	one := d.Node(1)
	noError(t, d.Node(3).Stop(dc.Patience))
	awaitBrokerList(t, one, `(?m)^3 .*down`)
	d.CreateTopic(t, "orders", 6)
	d.Node(3).Restart(t)
	awaitBrokerList(t, one, threeBalancedNodes)

	// The controller takes the dead node for a running one until its lease expires.
	d.AddNode(t).Kill()
	changeNode(t, one, "drain 3 --no-wait")
	awaitBrokerList(t, one, `(?m)^4 .*down +0/6`)
	changeNode(t, one, "add 3 --timeout 30s")
	awaitBrokerList(t, one, threeBalancedNodes+`down +0/0`)
	changeNode(t, one, "remove 4")
}

func TestDrainOutlastsAControllerElection(t *testing.T) {
	t.Parallel()
	d := startWithShortLease(t, dc.NodeOptions{})
	d.CreateTopic(t, "orders", 6)
	four, controller := d.AddNode(t), d.Controller(t)
	controller.Kill()
	changeNode(t, four, fmt.Sprintf("drain %d --timeout 30s", controller.ID))
	awaitBrokerList(t, four, threeBalancedNodes)
}
