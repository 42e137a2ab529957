package pair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

// withServiceListener are the flags of a site whose listener APPS starts at a port and follows mirror dr.
func withServiceListener(port int) []string {
	return append(site.ServiceFlags(), "--kafka-listen", fmt.Sprint("APPS://127.0.0.1:", port),
		"--failover-mirror", "dr", "--set", "group.initial.rebalance.delay.ms=0")
}

func startServing(t *testing.T, cluster string, brokers int) *datacenter {
	t.Helper()
	return start(t, process.Spec{Cluster: cluster, Brokers: brokers, Args: withServiceListener(site.Ports(t, brokers))})
}

// awaitService waits until status gives the reason, and every port of the service listener is open or refuses connections.
func (d *datacenter) awaitService(t *testing.T, open bool, reason string) {
	t.Helper()
	d.awaitStatus(t, reason)
	d.AwaitServiceListener(t, open)
}

const (
	takesWrites = "this site takes the writes"
	isStandby   = "this site is the standby"
)

// application is one stock client that has both sites as its seeds, and reads what it writes in a group.
type application struct {
	*kgo.Client
	sent int
}

func newApplication(t *testing.T, east, west *datacenter) *application {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(slices.Concat(west.ServiceAddresses(), east.ServiceAddresses())...), kgo.DefaultProduceTopic("orders"),
		kgo.ConsumerGroup("app"), kgo.ConsumeTopics("orders"), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RetryTimeout(time.Second))
	noError(t, err)
	t.Cleanup(client.Close)
	return &application{Client: client}
}

// send starts a write, and returns a function that waits until the record is acknowledged and has been read.
func (a *application) send(t *testing.T) (wait func()) {
	t.Helper()
	a.sent++
	value, acked := "record "+strconv.Itoa(a.sent), make(chan error, 1)
	a.Produce(t.Context(), kgo.StringRecord(value), func(_ *kgo.Record, err error) { acked <- err })
	return func() {
		t.Helper()
		noError(t, await(t, "the ack of "+value, acked))
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for !slices.ContainsFunc(a.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return string(r.Value) == value }) {
			noError(t, ctx.Err())
		}
	}
}

func TestClientsFollowAFailoverAndAFailback(t *testing.T) {
	t.Parallel()
	east, west := startServing(t, "east", 2), startServing(t, "west", 1)
	east.createTopic(t, "orders", 2)
	east.awaitService(t, false, "this site has no topic of the mirror")
	west.Protect(t, "dr", east.Datacenter, "orders")
	east.awaitService(t, true, takesWrites)
	west.awaitService(t, false, isStandby)
	app := newApplication(t, east, west)
	app.send(t)()

	east.Kill()
	waiting := app.send(t)
	west.failOver(t, "dr", "orders")
	waiting()

	east.restart(t)
	east.awaitService(t, false, "the other site has taken over")
	if strings.Contains(east.Log(), "service listener opened") {
		t.Errorf("the former source opened its service listener:\n%s", east.Log())
	}
	west.failBack(t, 0)
	east.awaitService(t, true, takesWrites)
	west.awaitService(t, false, isStandby)
	app.send(t)()
}

func TestSwitchoverClosesTheConnectionsOfTheServiceListener(t *testing.T) {
	t.Parallel()
	east, west := startServing(t, "east", 3), startServing(t, "west", 1)
	west.createMirror(t, "dr", east)
	west.awaitMirrors(t, "--start --mirror dr --topics orders.* --sync")
	east.createTopic(t, "orders", 1)
	west.awaitSync(t, "dr", "orders")
	east.stopBroker(t, 2)
	east.startBroker(t, 2)
	east.awaitService(t, true, takesWrites)
	address := east.ServiceAddresses()[1]
	wantExit(t, 1, []string{"mirrors", "--bootstrap-server", address, "--describe", "--sources"}, "use another listener")
	conn, err := net.Dial("tcp", address)
	noError(t, err)
	defer func() { _ = conn.Close() }()

	west.switchOver(t, "dr", "orders")
	noError(t, conn.SetReadDeadline(time.Now().Add(patience)))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection at the former source: %v", err)
	}
	west.awaitService(t, true, takesWrites)
	east.awaitService(t, false, "the other site has taken over")

	west.awaitMirrors(t, "--delete --mirror dr")
	west.Kill()
	west.restart(t)
	west.awaitService(t, true, takesWrites)
}

func TestIsolatedNodesCloseTheServiceListener(t *testing.T) {
	t.Parallel()
	nodes := site.StartNodes(t, process.Spec{Cluster: "east"}, site.NodeOptions{Args: func(int32) []string { return withServiceListener(site.Ports(t, 1)) }})
	east, west := &datacenter{nodes, nodes.Admin}, startServing(t, "west", 1)
	east.createTopic(t, "orders", 3)
	west.Protect(t, "dr", east.Datacenter, "orders")
	east.awaitService(t, true, takesWrites)
	east.awaitStatus(t, `"broker": 1`, `"broker": 2`, `"broker": 3`)

	controller := east.Controller(t)
	controller.Kill()
	controller.Restart(t)
	east.awaitService(t, true, takesWrites)
	for _, n := range east.Nodes {
		if strings.Contains(n.Log(), "service listener closed") {
			t.Errorf("a new controller closed the service listener of node %d:\n%s", n.ID, n.Log())
		}
	}

	west.Kill()
	east.awaitService(t, false, "this site is isolated")
	east.release(t, "dr")
	east.awaitService(t, true, takesWrites)
	newApplication(t, east, west).send(t)()
}

func TestSwitchoverWithoutTopicsOrWitnessMovesTheClients(t *testing.T) { // V44
	t.Parallel()
	east, west := startServing(t, "east", 1), startServing(t, "west", 1)
	east.createTopic(t, "orders", 1)
	west.Protect(t, "dr", east.Datacenter, "orders")
	east.deleteTopic(t, "orders")
	west.awaitDeletedCopies(t, 1)
	west.onMirror(t, 0, "had to move", "--switchover", "--wait")
	west.awaitService(t, true, "takes the writes")
	east.awaitService(t, false, "no topic of the mirror")
}
