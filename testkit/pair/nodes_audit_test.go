package pair

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

func TestAnyNodeServesAuditsAndTheConsole(t *testing.T) {
	t.Parallel()
	east := site.StartNodes(t, process.Spec{Cluster: "east"}, site.NodeOptions{})
	west := site.Start(t, process.Spec{Cluster: "west"})
	east.CreateTopic(t, "orders", 3)
	west.Protect(t, "dr", east, "orders")
	for partition := range int32(3) {
		east.MustProduce(t, "orders", partition, "first")
	}
	// Ledger entries and replica statuses follow the acks.
	expect := func(exitCode int, text string, args ...string) {
		t.Helper()
		site.Eventually(t, fmt.Sprint(args, " prints ", text), func() (string, bool) {
			out, code := site.Clusterctl(t, args...)
			return fmt.Sprintf("exit code %d: %s", code, out), code == exitCode && strings.Contains(out, text)
		})
	}
	ack := func(where ...string) []string {
		return append([]string{"audit", "ack", "--topic", "orders", "--partition", "0", "--offset", "0"}, where...)
	}
	for _, n := range east.Nodes {
		expect(0, "COMMITTED under SYNC", ack("--http", n.HTTP)...)
		expect(0, `"PROTECTED"`, "status", "--json", "--http", n.HTTP)
		if code, body := n.Get(t, "/v1/topics/missing"); code != http.StatusNotFound || !strings.Contains(body, "does not exist") {
			t.Errorf("node %d, unknown topic: %d %s", n.ID, code, body)
		}
	}
	site.Eventually(t, "the nodes' metrics count each partition once", func() (string, bool) {
		var partitions float64
		for _, n := range east.Nodes {
			count, _ := n.Metrics(t).Sum("kafka_controller_kafkacontroller_globalpartitioncount")
			partitions += count
		}
		return fmt.Sprint(partitions), partitions == 3
	})

	controller := east.Controller(t)
	other, report := east.Node(controller.ID%3+1), filepath.Join(t.TempDir(), "report.html")
	expect(0, "3 partition(s): OK", "audit", "compare", "--http", other.HTTP, "--http", west.HTTP)
	expect(0, "log end 1", "audit", "replay", "--http", other.HTTP, "--topic", "orders", "--partition", "0", "--broker", fmt.Sprint(controller.ID))
	expect(2, "UNPROTECTED", "audit", "report", "--http", other.HTTP, "--http", west.HTTP, "--out", report) // before the mirror started

	controller.Kill()
	east.Controller(t)
	expect(2, fmt.Sprintf("node %d: not reachable", controller.ID), ack("--http", other.HTTP)...)
	expect(2, "CreateTopics", "audit", "history", "--http", other.HTTP, "--topic", "orders")
	controller.Restart(t)
	expect(0, "OK", "audit", "report", "--http", controller.HTTP, "--http", west.HTTP, "--verify", report)

	east.Kill()
	expect(0, "COMMITTED under SYNC", ack("--data-dir", east.Dir)...)
	expect(2, "broker 3 is missing", ack("--data-dir", east.Node(1).Dir, "--data-dir", east.Node(2).Dir)...)
}
