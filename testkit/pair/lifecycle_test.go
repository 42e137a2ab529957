package pair

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
)

func TestPauseResumeAndDelete(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	source.createTopic(t, "orders", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", "orders.*", "--sync", "--wait")
	destination.onMirror(t, 0, "not protected", "--pause", "--wait")
	source.mustProduce(t, "orders", 0, "while paused")
	destination.Kill()
	destination.restart(t)
	destination.onMirror(t, 0, "PAUSED", "--describe")
	if a := destination.produce(t, "orders", 0, acksAll(patience, "local")); a.code != perr.ReadOnlyTopic {
		t.Fatalf("produce to a paused topic: %s", a)
	}
	if destination.consume(t, "orders", 0).has("while paused") {
		t.Fatal("a paused topic was fetched")
	}
	destination.onMirror(t, 0, "SYNC", "--resume", "--wait")
	destination.awaitCommitted(t, "orders", "while paused")

	destination.onMirror(t, 1, "CLUSTER_MIRROR_NOT_EMPTY", "--delete")
	destination.onMirror(t, 0, "", "--stop", "--topics", "orders", "--wait")
	destination.onMirror(t, 0, "Deleted mirror dr", "--delete")
	destination.mustProduce(t, "orders", 0, "local")
	source.createTopic(t, "orders-new", 1)
	source.mustProduce(t, "orders-new", 0, "not gated")
	destination.createMirror(t, "dr", source)
	destination.onMirror(t, 0, "SYNC", "--start", "--topics", "orders-new", "--sync", "--wait")
}

func TestMirrorIsChangedWhileSourceIsDown(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	source.createTopic(t, "orders", 1)
	source.createTopic(t, "payments", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", "orders", "--sync", "--wait")
	source.Kill()
	file := filepath.Join(t.TempDir(), "dr.properties")
	alter := func(exit int, want, properties string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
		destination.onMirror(t, exit, want, "--alter", "--mirror-config", file)
	}
	alter(1, "no.such.key", "no.such.key=1")
	alter(0, "client.id", "client.id=moved")
	destination.onMirror(t, 2, "has not confirmed", "--alter", "--include", "pay.*", "--sync", "--wait", "--timeout", "1ms")

	moved := start(t, process.Spec{Cluster: "dc1", Brokers: 1, Dir: source.Dir})
	alter(0, "bootstrap.servers", "bootstrap.servers="+strings.Join(moved.Bootstrap(), ","))
	moved.mustProduce(t, "orders", 0, "after the move")
	destination.awaitCommitted(t, "orders", "after the move")
	destination.awaitSync(t, "dr", "payments")
}
