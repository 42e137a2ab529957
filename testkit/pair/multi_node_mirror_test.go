package pair

import (
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

// The multi-node site is the destination, then the source, and then the destination again.
func TestMultiNodeSiteFailsOverAndBack(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), startNodes(t, process.Spec{Cluster: "west", Args: []string{"--set", "log.retention.check.interval.ms=100"}}, site.NodeOptions{})
	east.createTopic(t, "orders", 3)
	east.createTopic(t, "orders-old", 1)
	east.alterSetting(t, "orders-old", "retention.ms", "1", nil)
	west.protect(t, "dr", east, "orders.*")
	generation := west.awaitSync(t, "dr", "orders").Generation
	load := east.ProduceAt(t, 200, "orders")
	load.AwaitMore(t, 20)

	t.Log("the next controller takes over discovery and metadata sync")
	lost := west.Controller(t)
	lost.Kill()
	east.writeOrders(t, -1, "1", "2", "3")
	east.commitOffset(t, "billing", "orders", 2)
	east.createTopic(t, "orders-new", 3)
	west.awaitSync(t, "dr", "orders-new")
	if now := west.awaitSync(t, "dr", "orders"); now.Generation != generation {
		t.Errorf("the topic registered again: generation %d, was %d", now.Generation, generation)
	}
	lost.Restart(t)
	west.AwaitReady(t)
	west.awaitGroupOffset(t, "billing", "orders", 2)
	// The checks have a deadline, which a node can miss while other tests load the machine. Their remedy is to run them again.
	var checks string
	eventually(t, "every node runs the checks", func() (string, bool) {
		checks, _ = clusterctl(t, "doctor", "--bootstrap-server", lost.Bootstrap()[0])
		return checks, !strings.Contains(unwrapped(checks), "context deadline exceeded")
	})
	wantText(t, checks, "checked on 3 node(s)", "is cluster east")
	west.runMirrors(t, 0, "--failover --mirror dr --preview", "billing")

	t.Log("the same producer goes on after a failover")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	noError(t, load.MoveTo(west.Bootstrap()))
	load.AwaitMore(t, 20)
	load.Finish(t)
	west.wantGroupOffset(t, "billing", "orders", 2)
	west.commitOffset(t, "billing", "orders", 3)

	t.Log("retention stays suspended under other leaders and another controller")
	west.appendRecords(t, "orders-old", 1)
	west.RollingRestart(t)
	west.awaitRetentionPass(t)
	west.awaitFirstOffset(t, "orders-old", 0)
	west.alterSetting(t, "orders-old", "retention.ms", "2", nil)
	west.awaitFirstOffset(t, "orders-old", 2) // past the PID reset and the record

	t.Log("failback")
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr", "Failback complete")
	east.wantGroupOffset(t, "billing", "orders", 3)
	east.writeOrders(t, -1, "back at east")
	east.sameLogAs(t, west, "orders", 3)
	load.Check(t, east.Datacenter)
}
