package pair

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/batch"
	"lockstep/protocol/client"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
	link "lockstep/testkit/wire"
)

// nodeSource is a three-node source with a single-process destination.
type nodeSource struct{ east, west *datacenter }

func TestMultiNodeSource(t *testing.T) {
	testenv.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("the proxies between nodes need Linux")
	}
	t.Parallel()
	nodes := site.StartNodes(t, process.Spec{Cluster: "east", Args: []string{"--node-lease", "3s", "--set", "lockstep.switchover.timeout.ms=120000",
		"--set", "lockstep.claim.lease.ms=3000", "--set", "lockstep.release.after.lease=true"}}, site.NodeOptions{Proxied: true})
	s := nodeSource{&datacenter{nodes, nodes.Admin}, start(t, singleBroker("west"))}
	s.west.createMirror(t, "dr", s.east)
	s.east.createTopic(t, "orders", 1)
	s.west.runMirrors(t, 0, "--start --mirror dr --topics orders.* --sync --wait")
	// The subtests run on the parent's sites, each from the state that the previous one left.
	_ = t.Run("every leader gates a new topic", s.newTopic) &&
		t.Run("acks and transactions outlast an etcd outage", s.etcdOutage) &&
		t.Run("a cut-off leader does not vouch past a release", s.releasePastCutOffLeader) &&
		t.Run("a switchover outlasts a cut-off leader and the controller", s.switchoverPastCutOffLeader)
}

func breakWires(t *testing.T, wires []*link.Wire) (heal func()) {
	hold := func(on bool) {
		for _, w := range wires {
			w.Hold(link.Up, on)
			w.Hold(link.Down, on)
		}
	}
	hold(true)
	heal = func() { hold(false) }
	t.Cleanup(heal)
	return heal
}

// isolate cuts a node off from its peers and etcd, but not from clients and the destination. It returns another node.
func (s nodeSource) isolate(t *testing.T, n *site.Node) *site.Node {
	breakWires(t, slices.Concat(s.east.PeerWires(n.ID), n.EtcdWires))
	return s.east.Nodes[int(n.ID)%len(s.east.Nodes)]
}

// settle waits until a topic is claimed, and its partitions have full ISRs and different leaders.
func (s nodeSource) settle(t *testing.T, topic string) described {
	t.Helper()
	eventually(t, "all replicas are in sync", func() (string, bool) {
		_, electionErr := kadm.NewClient(s.east.Admin.Kafka).ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
		views, err := s.east.Metadata(t.Context(), topic)
		leaders := map[int32]bool{}
		for _, v := range views {
			if len(v.ISR) == len(s.east.Nodes) {
				leaders[v.Leader] = true
			}
		}
		return fmt.Sprint(views, err, electionErr), err == nil && electionErr == nil && len(leaders) == len(views)
	})
	return s.west.awaitTopic(t, "dr", topic, "RPO 0", func(now described) bool { return now.ZeroRpo })
}

func (s nodeSource) newTopic(t *testing.T) {
	s.west.pause(t)
	s.east.createTopic(t, "orders-txn", 3)
	for index := range int32(3) {
		if a := s.east.produce(t, "orders-txn", index, acksAll(200*time.Millisecond, "early")); a.code == perr.None {
			t.Errorf("partition %d before the mirror has the topic: %s", index, a)
		}
	}
	s.west.resume(t)
	s.settle(t, "orders-txn")
	s.east.createTopic(t, "orders-moved", 3)
	if r := s.east.asSource(t, "orders").Registrations; len(r) != 1 || !r[0].Registered || r[0].SilentMs < 0 {
		t.Errorf("registrations: %+v", r)
	}
}

func (s nodeSource) etcdOutage(t *testing.T) {
	before := s.settle(t, "orders")
	// Before Kafka 4.0 a producer keeps its epoch between transactions, so only the verification protects them.
	old := s.east.Client(t, kgo.TransactionalID("old"), kgo.MaxVersions(kversion.V3_3_0()))
	defer old.Close()
	current := s.east.transactional(t, "current")
	want := write(t, current, "committed", "orders-txn")
	write(t, old, "aborted", "orders-txn")

	var wires []*link.Wire
	for _, n := range s.east.Nodes {
		wires = append(wires, n.EtcdWires...)
	}
	heal := breakWires(t, wires)
	s.west.awaitTopic(t, "dr", "orders", "unconfirmed", func(now described) bool { return !now.ZeroRpo })
	s.east.mustProduce(t, "orders", 0, "without etcd")
	open := kgo.KeyStringRecord("0", "needs no coordinator")
	open.Topic, want = "orders-txn", append(want, string(open.Value))
	noError(t, current.ProduceSync(soon(t), open).FirstErr())
	if code := s.fetchUnderUnknownRegistration(t); code != perr.UnknownLeaderEpoch {
		t.Errorf("a leader that may lag responds with %s", code)
	}
	heal()
	eventually(t, "a current leader refuses an unknown registration", func() (string, bool) {
		code := s.fetchUnderUnknownRegistration(t)
		return code.String(), code == perr.InvalidSyncRegistration
	})

	if now := s.settle(t, "orders"); now.Generation != before.Generation {
		t.Errorf("the topic was demoted: %s", sight(now))
	}
	end(t, current, true)
	end(t, old, false)
	want = append(want, write(t, old, "next", "orders-txn")...)
	end(t, old, true)
	slices.Sort(want)
	if got := s.east.stable(t, "orders-txn"); !slices.Equal(got, want) {
		t.Errorf("committed: %q, want %q", got, want)
	}
}

func (s nodeSource) fetchUnderUnknownRegistration(t *testing.T) perr.Code {
	view := s.east.Partition(t, "orders", 0)
	req := messages.NewPtrFetchRequest()
	req.SetVersion(20)
	req.Topics = []messages.FetchRequestTopic{{TopicId: view.Topic, Partitions: []messages.FetchRequestPartition{messages.NewFetchRequestPartition()}}}
	req.MirrorReplicaInfo.Floors = &messages.ReplicaFloors{DestinationCluster: "west", MirrorName: "dr",
		Topics: []messages.ReplicaFloorsTopic{{TopicId: view.Topic, Partitions: []messages.ReplicaFloorsPartition{{RegistrationEpoch: 1000}}}}}
	return perr.Code(askNode[*messages.FetchResponse](t, s.east.Node(view.Leader), req).Responses[0].Partitions[0].ErrorCode)
}

// The destination reaches only the old leader, which hears neither of its successor nor of the release.
func (s nodeSource) releasePastCutOffLeader(t *testing.T) {
	s.settle(t, "orders")
	leader := s.east.Node(s.east.Partition(t, "orders", 0).Leader)
	other := s.isolate(t, leader)
	for _, n := range s.east.Nodes {
		if n != leader {
			breakWires(t, []*link.Wire{n.KafkaWire, n.NATSWire})
		}
	}
	eventually(t, "another node leads", func() (string, bool) {
		now := other.Partition(t, "orders", 0)
		return fmt.Sprint(now), now.Leader != leader.ID
	})
	elected := time.Now()
	operator, err := admin.New(other.Bootstrap(), kgo.Dialer(s.east.Dial))
	noError(t, err)
	defer operator.Close()
	(&site.Datacenter{Admin: operator}).Release(t, "dr", "orders")
	other.MustProduce(t, "orders", 0, "without the mirror")
	if now, err := s.west.describe(t.Context(), "dr", "orders"); err != nil || now.ZeroRpo || now.ClaimTimeMs > elected.UnixMilli() {
		t.Errorf("after an ack without the mirror: %s (%v)", sight(now), err)
	}
}

// One leader never hears of the fence. Another has reported it to a controller that then dies.
func (s nodeSource) switchoverPastCutOffLeader(t *testing.T) {
	const topic = "orders-moved"
	s.west.awaitTopic(t, "dr", "orders", "recovered", func(now described) bool { return inSync(now) && now.ReleaseNumber == 1 })
	s.settle(t, topic)
	controller := s.east.Controller(t)
	cutOff := s.east.Nodes[int(controller.ID)%len(s.east.Nodes)]
	var led int32
	for index := range int32(3) {
		if s.east.mustProduce(t, topic, index, "before"); cutOff.Partition(t, topic, index).Leader == cutOff.ID {
			led = index
		}
	}
	survivor := s.isolate(t, cutOff)
	s.west.switchOver(t, "dr", topic)
	for index := range int32(3) {
		if survivor.Partition(t, topic, index).Leader == survivor.ID {
			eventually(t, "the fence applies", func() (string, bool) {
				code := produceWeakAt(t, survivor, topic, index)
				return code.String(), code == perr.NotLeaderOrFollower
			})
		}
	}
	controller.Kill()
	if now := s.west.awaitStopped(t, "dr", topic); now.Verb != "switchover" {
		t.Fatalf("ended by %q: %s", now.Verb, sight(now))
	}
	if code := produceWeakAt(t, cutOff, topic, led); code != perr.NotLeaderOrFollower {
		t.Errorf("the cut-off leader after the switchover: %s", code)
	}
	for index := range int32(3) {
		if !s.west.consume(t, topic, index).has("before") {
			t.Errorf("partition %d lacks an acknowledged record", index)
		}
	}
}

// produceWeakAt sends one acks=1 record, without following the leader.
func produceWeakAt(t *testing.T, n *site.Node, topic string, index int32) perr.Code {
	records := batch.Build(batch.Batch{ProducerID: -1}, []batch.Record{{Timestamp: time.Now().UnixMilli(), Value: []byte("acks=1")}})
	req := &kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: 1000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: index, Records: records.Bytes}}}}}
	return perr.Code(askNode[*kmsg.ProduceResponse](t, n, req).Topics[0].Partitions[0].ErrorCode)
}

func askNode[R kmsg.Response](t *testing.T, n *site.Node, req kmsg.Request) R {
	t.Helper()
	conn, err := client.Dial(soon(t), n.KafkaWire.Address(), client.Options{})
	noError(t, err)
	defer func() { _ = conn.Close() }()
	resp, err := client.Do[R](soon(t), conn, req)
	noError(t, err)
	return resp
}
