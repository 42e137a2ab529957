package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/wire"
)

// longestFault is well above the node lease, so that faults end before, around and after its expiry.
const longestFault = 12 * time.Second

var siteFaults = []Fault{
	{Name: "kill-node", inject: func(i *injection) { i.kill(i.otherNode()) }},
	{Name: "kill-controller", inject: func(i *injection) { i.kill(i.controller()) }},
	{Name: "kill-two-nodes", inject: func(i *injection) { i.kill(i.controller(), i.otherNode()) }},
	{Name: "kill-all-nodes", inject: func(i *injection) { i.kill(i.site.Nodes...) }},
	{Name: "pause-node", inject: func(i *injection) { i.pause(i.otherNode()) }},
	{Name: "pause-controller", inject: func(i *injection) { i.pause(i.controller()) }},
	{Name: "partition-node", inject: func(i *injection) { i.partition(i.siteWires(i.otherNode())) }},
	{Name: "partition-controller", inject: func(i *injection) { i.partition(i.siteWires(i.controller())) }},
	{Name: "partition-from-peers", inject: func(i *injection) { i.partition(i.site.PeerWires(i.leader().ID)) }},
	{Name: "partition-from-etcd", inject: func(i *injection) { i.partition(i.controller().EtcdWires) }},
	{Name: "partition-two-nodes", inject: func(i *injection) {
		a, b := i.controller().ID, i.otherNode().ID
		i.partition([]*wire.Wire{i.site.PeerWire(a, b), i.site.PeerWire(b, a)})
	}},
	{Name: "reset-connections", inject: func(i *injection) {
		for range 4 {
			for _, w := range i.site.Wires() {
				w.Cut()
			}
			i.wait(time.Second)
		}
	}},
	{Name: "kill-etcd-leader", inject: func(i *injection) { i.killEtcd(1) }},
	{Name: "kill-etcd-majority", inject: func(i *injection) { i.killEtcd(2 + i.rng.IntN(2)) }},
	{Name: "pause-etcd-leader", inject: func(i *injection) {
		leader := i.etcdLeader()
		i.site.etcd.Pause(leader)
		i.wait(longestFault)
		i.site.etcd.Resume(leader)
	}},
	{Name: "partition-etcd-leader", inject: func(i *injection) {
		i.site.etcd.Isolate(i.etcdLeader())
		i.wait(longestFault)
		i.site.etcd.Heal()
	}},
	{Name: "roll-back-disk", inject: func(i *injection) { n := i.leader(); i.rollBack(n, n.Kill) }},
	{Name: "roll-back-disk-in-outage", inject: func(i *injection) { i.rollBack(i.leader(), i.site.Kill) }},
	{Name: "rolling-restart", inject: func(i *injection) { i.site.RollingRestart(i.t) }},
}

var mirrorFaults = []Fault{
	{Name: "mirror/partition-sites", inject: func(i *injection) { i.partition(mirrorWires(i.Source.Nodes)) }},
	{Name: "mirror/release-while-partitioned", inject: func(i *injection) { i.release(i.Source.Nodes, nil) }},
	// The destination reaches only a deposed leader, while its successor acknowledges without the mirror.
	{Name: "mirror/release-behind-stale-leader", inject: func(i *injection) {
		stale := i.leader()
		i.release(i.nodesExcept(stale), i.siteWires(stale))
	}},
}

// injection is one run of a fault.
type injection struct {
	*Sites
	site *Site
	rng  *rand.Rand
}

func (i *injection) wait(limit time.Duration) { time.Sleep(time.Duration(i.rng.Int64N(int64(limit)))) }

func (i *injection) must(err error) {
	if err != nil {
		i.t.Fatal(err)
	}
}

func (i *injection) chosen(n *dc.Node) *dc.Node {
	i.t.Logf("  node %d of %s", n.ID, n.Cluster)
	return n
}

func (i *injection) controller() *dc.Node { return i.chosen(i.site.Controller(i.t)) }

func (i *injection) leader() *dc.Node {
	return i.chosen(i.site.Node(i.site.Partition(i.t, probeTopic, 0).Leader))
}

// otherNode picks a node that is not the controller.
func (i *injection) otherNode() *dc.Node {
	others := i.nodesExcept(i.site.Controller(i.t))
	return i.chosen(others[i.rng.IntN(len(others))])
}

func (i *injection) nodesExcept(n *dc.Node) []*dc.Node {
	return slices.DeleteFunc(slices.Clone(i.site.Nodes), func(other *dc.Node) bool { return other == n })
}

func (i *injection) etcdLeader() int {
	leader, err := i.site.etcd.Leader()
	i.must(err)
	return leader
}

// siteWires connect a node to its peers and to etcd. Without them, clients and the other site still reach it.
func (i *injection) siteWires(n *dc.Node) []*wire.Wire {
	return slices.Concat(i.site.PeerWires(n.ID), n.EtcdWires)
}

// mirrorWires connect the destination to the given nodes of the source.
func mirrorWires(nodes []*dc.Node) (wires []*wire.Wire) {
	for _, n := range nodes {
		wires = append(wires, n.KafkaWire, n.NATSWire)
	}
	return wires
}

func (i *injection) kill(nodes ...*dc.Node) {
	for _, n := range nodes {
		n.Kill()
	}
	i.wait(longestFault)
	i.site.Restart(i.t)
}

func (i *injection) pause(n *dc.Node) {
	n.Freeze(i.t)
	i.wait(longestFault)
	n.Thaw(i.t)
}

func (i *injection) killEtcd(members int) {
	leader := i.etcdLeader()
	for m := range members {
		i.site.etcd.Kill((leader + m) % etcdMembers)
	}
	i.wait(longestFault)
	for m := range members {
		i.must(i.site.etcd.Restart((leader + m) % etcdMembers))
	}
	i.etcdLeader()
}

// partition makes wires refuse connections, or go silent in one or both directions.
func (i *injection) partition(wires []*wire.Wire) {
	silent := [][]wire.Way{nil, {wire.Up}, {wire.Down}, {wire.Up, wire.Down}}[i.rng.IntN(4)]
	for _, w := range wires {
		if silent == nil {
			w.Close()
		}
		for _, way := range silent {
			w.Hold(way, true)
		}
	}
	i.wait(longestFault)
	i.heal(wires)
}

func (i *injection) heal(wires []*wire.Wire) {
	for _, w := range wires {
		i.must(w.Heal())
	}
}

// rollBack restarts a node on a snapshot of its disk that lacks acknowledged records of every partition.
func (i *injection) rollBack(n *dc.Node, kill func()) {
	const log = "clusterd.log"
	snapshot := n.Dir + ".snapshot"
	n.Freeze(i.t)
	if out, err := exec.Command("cp", "-a", n.Dir, snapshot).CombinedOutput(); err != nil {
		i.t.Fatalf("copy %s: %v: %s", n.Dir, err, out)
	}
	n.Thaw(i.t)
	i.AwaitHealthy()
	i.wait(3 * time.Second)
	kill()
	i.must(errors.Join(os.Rename(filepath.Join(n.Dir, log), filepath.Join(snapshot, log)), os.RemoveAll(n.Dir), os.Rename(snapshot, n.Dir)))
	i.site.Restart(i.t)
}

// release cuts the destination off from some source nodes, silences more wires, and has those nodes release the mirror.
// They then acknowledge records that the destination cannot have.
func (i *injection) release(nodes []*dc.Node, more []*wire.Wire) {
	wires := slices.Concat(mirrorWires(nodes), more)
	for _, w := range wires {
		w.Hold(wire.Up, true)
		w.Hold(wire.Down, true)
	}
	operator := admin.Over(nodeClient(i.t, nodes[0].Bootstrap()[0]), nil)
	dc.Eventually(i.t, "the source releases the mirror", func() (string, bool) {
		ctx, cancel := context.WithTimeout(i.t.Context(), 30*time.Second)
		defer cancel()
		released, err := operator.ReleaseSync(ctx, Mirror, nil, false)
		for _, topic := range released.Topics {
			err = errors.Join(err, topic.Err)
		}
		return fmt.Sprint(err), err == nil
	})
	i.awaitAcks(map[string]int32{probeTopic: 1})
	time.Sleep(6 * claimInterval)
	i.heal(wires)
}
