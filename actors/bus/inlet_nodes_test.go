package bus

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

// sourceNode leads the partition with its own number. Node 1 is the controller.
type sourceNode struct {
	*world
	bus    *Bus
	number int32
	cutOff atomic.Bool
}

func (n *sourceNode) IsController() bool             { return n.number == 1 }
func (n *sourceNode) Leads(id core.PartitionID) bool { return id.Index == n.number }
func (n *sourceNode) ReachesPeers() bool             { return !n.cutOff.Load() }

func openSourceNode(t *testing.T, number int32, o Options) *sourceNode {
	n := &sourceNode{world: newWorld(t), number: number}
	o.Cluster, o.Lease, o.Source, o.Home, o.Log = "src", time.Hour, n, n.world, slog.New(slog.DiscardHandler)
	var err error
	n.bus, err = Open(o)
	testenv.Must(t, err)
	t.Cleanup(n.bus.Close)
	awaitSubscriptions(t, n.bus.inlet.link) // a destination's link is up as soon as one of the nodes responds
	return n
}

func TestNodesOnOneServerHandleEachMessageOnce(t *testing.T) {
	w, url := newWorld(t), externalServer(t, nil).ClientURL()
	nodes := []*sourceNode{openSourceNode(t, 0, Options{URL: url}), openSourceNode(t, 1, Options{URL: url})}
	dst := w.openWith(Options{Cluster: "dst", URL: url, Ask: w.ask})
	w.link(nodes[0].bus, dst)
	dst.Register(register(0))
	w.awaitRegistered()
	_, err := dst.exchange(t.Context(), dst.outlet("dr").awaitLink(t.Context()), registerRequest("dr")) // as an older destination
	testenv.Must(t, err)
	for i, n := range nodes {
		dst.Placed("dr", id(i), 1, true)
		dst.PublishFloor(id(i), floorAt(1, 100))
		n.await("its floor", func() bool { return n.newest[id(i)].Floor == 100 })
	}
	requests := 0
	for i, n := range nodes {
		n.change(func() {
			if requests += len(n.requests); len(n.newest) != 1 {
				t.Errorf("node %d took floors %v", i, n.newest)
			}
		})
	}
	if requests != 2 {
		t.Errorf("two commands ran %d times", requests)
	}
}

func TestLinkToACutOffNodeGoesDown(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	n := openSourceNode(t, 1, Options{Listen: "127.0.0.1:0"})
	dst := n.openWith(Options{Cluster: "dst", Listen: "127.0.0.1:0"})
	n.link(n.bus, dst)
	n.cutOff.Store(true)
	awaitDown(t, dst, "did not respond")
	n.cutOff.Store(false)
	eventually.True(t, "the link", func() bool { return dst.Connected("dr") })
}

func TestEvidenceEchoesTheNodeThatReportsThePartition(t *testing.T) {
	src := openSourceNode(t, 1, Options{Listen: "127.0.0.1:0"})
	nodes := []*world{newWorld(t), newWorld(t)}
	for i, w := range nodes {
		src.change(func() { src.evidence[id(i)] = gating(90, -1, false) })
		src.bus.GatesChanged(id(i))
		eventually.True(t, "the first evidence", func() bool { return src.bus.count.evidenceSent.Load() > int64(i) })
		dst := w.openWith(Options{Cluster: "dst", Listen: "127.0.0.1:0"})
		w.link(src.bus, dst)
		dst.PublishFloor(id(i), floorAt(1, 100))
		src.await("the floor", func() bool { return src.newest[id(i)].Floor == 100 })
	}
	for i, w := range nodes {
		src.change(func() { src.evidence[id(i)] = gating(90, 100, false) })
		src.bus.GatesChanged(id(i))
		w.await("its own echo", evidenceFor(w, func(e mirror.ReportEvidence) bool { return e.ID == id(i) && e.Floor == 100 && e.Sent > 0 }))
	}
}

func TestEachDestinationNodeKeepsItsGrant(t *testing.T) {
	var table grants
	now, peer := time.Now(), rightPeer
	var issued []grant
	for _, peer.Node = range []core.ReplicaID{1, 2, 1} {
		g, err := table.issue("src", peer, "", now)
		testenv.Must(t, err)
		issued = append(issued, g)
	}
	for i, want := range []bool{false, true, true} {
		if _, valid := table.find(issued[i].id, now); valid != want {
			t.Errorf("grant %d: valid %t, want %t", i, valid, want)
		}
	}
}
