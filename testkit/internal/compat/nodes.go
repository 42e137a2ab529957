package compat

import (
	"time"

	"lockstep/clusterd/process"
	dc "lockstep/testkit/datacenter"
)

// checkMultiNodeSource lets a released destination mirror a three-node site while each node is killed in turn.
func checkMultiNodeSource(t dc.T, released, _ build) {
	source, destination := dc.StartNodes(t, process.Spec{Cluster: "east"}, dc.NodeOptions{}), startSite(t, "west", released)
	source.CreateTopic(t, "load", 3)
	source.CreateTopic(t, "probe", 3)
	startMirror(t, released, source, destination, "load|probe")
	before, load := destination.AwaitSync(t, "dr", "load"), source.ProduceAt(t, 200, "load")
	for i, n := range source.Nodes {
		load.AwaitMore(t, 50)
		controller, survivor := source.Controller(t), source.Nodes[(i+1)%len(source.Nodes)]
		n.Kill()
		killed := time.Now()
		for index := range int32(3) {
			dc.Eventually(t, "acks resume", func() (string, bool) {
				a := survivor.Produce(t, "probe", index, dc.AcksAll(time.Second, "probe"))
				return a.String(), a.Err == nil && a.Code == 0
			})
		}
		t.Logf("acks resume %.1f s after node %d is killed (controller: %t)", time.Since(killed).Seconds(), n.ID, n == controller)
		n.Restart(t)
		source.AwaitReady(t)
	}
	if now := destination.AwaitSync(t, "dr", "load"); now.Generation != before.Generation {
		t.Errorf("the topic was demoted: %s", dc.Sight(now))
	}
	mirrors(t, released, destination, "--switchover", "--mirror", "dr", "--topics", "probe", "--wait")
	destination.MustProduce(t, "probe", 0, "after the switchover")
	source.Kill()
	load.End()
	mirrors(t, released, destination, "--failover", "--mirror", "dr", "--topics", "load", "--wait")
	load.Check(t, destination)
}
