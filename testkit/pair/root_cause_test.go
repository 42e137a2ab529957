package pair

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/client"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
)

func TestSiteWithOneNodeNamesTheOthers(t *testing.T) {
	t.Parallel()
	west, east := startNodes(t, process.Spec{Cluster: "west"}, site.NodeOptions{}), start(t, singleBroker("east"))
	east.createTopic(t, "orders", 3)
	west.protect(t, "dr", east, "orders")
	east.writeOrders(t, -1, "1", "2", "3")
	east.Kill()
	west.Kill()
	west.Node(1).Restart(t) // alone, it cannot tell whether its logs are complete
	left, down := &datacenter{west.Node(1).Datacenter, west.admin}, "nodes 2 and 3"

	left.awaitStatus(t, "Writes are blocked: west cannot commit records of 1 topic without "+down, `"local-fault"`)
	if out, _ := clusterctl(t, "status", "--http", left.HTTP); strings.Contains(out, "--failover") {
		t.Errorf("status advises a failover that cannot finish:\n%s", out)
	}
	left.runMirrors(t, 2, "--failover --mirror dr --wait --timeout 500ms", "waiting for "+down, "until you start "+down)
	out, code := left.cli(t, "--failover", "--mirror", "dr", "--wait", "--timeout", "100ms")
	if wantText(t, out, "already under way", "waiting for "+down); code != 2 || strings.Contains(out, "old source") {
		t.Errorf("the repeated failover ends with %d:\n%s", code, out)
	}
	left.runMirrors(t, 2, "--failback --mirror dr --timeout 100ms", "waiting for "+down)
	left.runMirrors(t, 1, "--switchover --mirror dr", "already being stopped")
	west.restart(t)
	left.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.writeOrders(t, -1, "4")
}

func TestFailoverBelowMinISRNamesTheStoppedBrokers(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), process.Spec{Cluster: "west"}, 1)
	west.stopBroker(t, 2)
	west.stopBroker(t, 3)
	east.Kill()
	wantText(t, west.mustCLI(t, "--failover", "--mirror", "dr", "--wait"), "Warning: topic orders: cluster west cannot commit records until you start brokers 2 and 3")
}

func TestSourceWithOneNodeOffersNoRelease(t *testing.T) {
	t.Parallel()
	east := startNodes(t, process.Spec{Cluster: "east", Args: []string{"--set", "lockstep.claim.lease.ms=2000"}}, site.NodeOptions{})
	west := start(t, singleBroker("west"))
	east.createTopic(t, "orders", 3)
	west.protect(t, "dr", east, "orders")
	west.Kill() // even a destination that really is silent is not what blocks the writes
	controller := east.Controller(t)
	for _, n := range east.Nodes {
		if n != controller {
			n.Kill()
		}
	}
	left, down := &datacenter{controller.Datacenter, east.admin}, [...]string{"nodes 2 and 3", "nodes 1 and 3", "nodes 1 and 2"}[controller.ID-1]
	left.awaitStatus(t, "Writes are blocked: east cannot commit records of 1 topic without "+down, `"local-fault"`, "west may be able to take over 1 topic")
	out, _ := clusterctl(t, "status", "--http", left.HTTP)
	if wantText(t, out, "Start "+down); strings.Contains(out, "--release-sync") || strings.Contains(out, "not responding") {
		t.Errorf("status blames the destination:\n%s", out)
	}
	east.restart(t)
	left.awaitStatus(t, "west is not responding", "--release-sync")
}

func TestDestinationWithFewerReplicasNamesCauseAndRemedy(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), process.Spec{Cluster: "west"}, 1)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("orders", 0, []int32{west.partition(t, "orders", 0).leader})
	moved, err := kadm.NewClient(west.admin.Kafka).AlterPartitionAssignments(t.Context(), move)
	noError(t, err)
	noError(t, moved.Error())
	west.awaitMirrors(t, "--describe", "acks at the source are blocked: partition 0 has 1 in-sync replica", "min.insync.replicas=2", "--alter --async and then --alter --sync")
	west.awaitStatus(t, `"verdict": "BLOCKED"`, `"too-few-replicas"`)
	if a := east.produce(t, "orders", 0, acksAll(time.Second, "blocked")); a.code == perr.None {
		t.Errorf("the source acknowledged a record: %s", a)
	}
	west.runMirrors(t, 0, "--alter --mirror dr --topics orders --async --wait")
	west.runMirrors(t, 0, "--alter --mirror dr --topics orders --sync --wait")
	east.mustProduce(t, "orders", 0, "accepted")
	west.awaitStatus(t, `"verdict": "PROTECTED"`)
}

func TestLogHasPlainLinesAndCountsBulkChanges(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), process.Spec{Cluster: "west"}, 120)
	west.stopBroker(t, 3)
	west.startBroker(t, 3)
	eventually(t, "the log reports the return", func() (string, bool) {
		return west.Log(), strings.Contains(west.Log(), `"replica joined the ISR" broker=3 partition=orders/`)
	})
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	mustStop(t, west)
	raw, err := os.ReadFile(filepath.Join(west.Dir, "clusterd.log"))
	noError(t, err)
	log := string(raw)
	wantText(t, log, `"topic is SYNC" mirror=dr topic=orders`, `"broker is down"`, `"replica left the ISR" broker=3`, "count=120",
		`"failover began" mirror=dr topic=orders`, `"topic is writable here" mirror=dr topic=orders`)
	if event := regexp.MustCompile(`msg=\w+\.[A-Z]\w+`).FindString(log); event != "" || strings.Count(log, "level=INFO") > 60 {
		t.Errorf("want few lines at INFO and no journal event, such as %q:\n%s", event, log)
	}
}

func TestControllerWithoutAuthorizerKeepsThatOfTheForwardingNode(t *testing.T) {
	t.Parallel()
	d := site.StartNodes(t, process.Spec{Cluster: "east", Brokers: 2}, site.NodeOptions{})
	d.CreateTopic(t, "orders", 1)
	secured := d.Node(3 - d.Controller(t).ID)
	noError(t, secured.Stop(patience))
	secured.Args = append(secured.Args, withAuthorizer[:2]...)
	secured.Restart(t)
	// The tool could send the request to the controller itself.
	req := &messages.CreateTopicsRequest{Version: 7, TimeoutMs: 10_000, Topics: []messages.CreateTopicsRequestTopic{{Name: "denied", NumPartitions: 1, ReplicationFactor: 1}}}
	conn, err := client.Dial(t.Context(), secured.Bootstrap()[0], client.Options{})
	noError(t, err)
	defer func() { _ = conn.Close() }()
	resp, err := client.Do[*messages.CreateTopicsResponse](t.Context(), conn, req)
	noError(t, err)
	if code := perr.Code(resp.Topics[0].ErrorCode); code != perr.TopicAuthorizationFailed {
		t.Errorf("a client without ACLs creates a topic: %s", code)
	}
}
