package pair

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
)

// TestNodeOperationsLoseNothing follows docs/runbooks/nodes.md while a producer runs.
func TestNodeOperationsLoseNothing(t *testing.T) {
	d := dc.StartNodes(t, process.Spec{Cluster: "east"}, dc.NodeOptions{
		Args: func(id int32) []string {
			return []string{"--rack", string('a' + id%3), "--set", "num.partitions=" + string('1'+id/4)}
		},
	})
	expect := func(args string, code int, pattern string) string {
		t.Helper()
		out, got := dc.Clusterctl(t, strings.Fields("brokers "+args+" --http "+d.Node(3).HTTP)...)
		if t.Logf("brokers %s\n%s", args, out); got != code || !regexp.MustCompile(pattern).MatchString(out) {
			t.Fatalf("exit code %d; want %d and %q", got, code, pattern)
		}
		return out
	}
	doctor := func(want string) {
		t.Helper()
		out, _ := dc.Clusterctl(t, "doctor", "--json", "--bootstrap-server", d.Bootstrap()[0])
		wantText(t, out, want)
	}
	await := func(pattern string) { t.Helper(); awaitBrokerList(t, d.Node(3), pattern) }
	stop := func(n *dc.Node) {
		t.Helper()
		noError(t, n.Stop(dc.Patience))
		await(`down +0/`)
	}
	d.CreateTopic(t, "orders", 6)
	load := d.ProduceAt(t, 200, "orders")
	load.AwaitMore(t, 20)

	// A preferred election responds only after the handover.
	adm, first := kadm.NewClient(d.Admin.Kafka), d.Partition(t, "orders", 0).Leader
	for _, leader := range []int32{first%3 + 1, first} {
		_, err := adm.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"orders": {0: {leader, leader%3 + 1, (leader+1)%3 + 1}}})
		noError(t, err)
		elected, err := adm.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"orders": {0: {}}})
		noError(t, errors.Join(err, elected["orders"][0].Err))
	}

	// Node 4 takes the place of node 1, which is in the same rack.
	expect("drain 1", 1, "start another node first")
	doctor("the running nodes have the same settings")
	d.AddNode(t)
	expect("add 4 --timeout 1m", 0, "3 of 3 replicas in sync")
	doctor(`"num.partitions differs between node 1 and node(s) [4]"`)
	expect("remove 1", 1, "still has replicas")
	out := expect("drain 1 --json --timeout 1m", 0, "drained")
	var drained struct {
		Done   bool
		Broker struct{ Node admin.NodeStatus }
	}
	noError(t, json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &drained))
	if n := drained.Broker.Node; !drained.Done || !n.Draining || n.Replicas != 0 {
		t.Fatalf("%+v", drained)
	}
	stop(d.Node(1))
	expect("remove 1", 0, "removed")

	// Node 2 gets an empty disk, and then its leaderships again.
	two := d.Node(2)
	stop(two)
	noError(t, os.RemoveAll(two.Dir))
	expect("replace 2 --no-wait", 0, "start clusterd serve")
	two.Restart(t)
	await(threeBalancedNodes)

	// After an outage, it is the first to return, with an old copy that was closed cleanly.
	stop(two)
	noError(t, os.CopyFS(two.Dir+".old", os.DirFS(two.Dir)))
	two.Restart(t)
	await(threeBalancedNodes)
	load.AwaitMore(t, 20)
	d.Kill()
	noError(t, os.RemoveAll(two.Dir))
	noError(t, os.Rename(two.Dir+".old", two.Dir))
	two.Restart(t)
	d.Node(3).Restart(t)
	await(`(?s)lossy.*offline.*start node 4`)
	expect("list", 0, "Offline partitions on node 2: 6")
	d.Node(4).Restart(t)
	await(threeBalancedNodes)
	load.AwaitMore(t, 20)
	if failed, err := load.Failed(); failed > 0 {
		t.Errorf("%d produces failed: %v", failed, err)
	}
	load.Finish(t)
	load.Check(t, d)
}
