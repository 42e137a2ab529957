package pair

import (
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
)

// R9: a destination under its min ISR stops acks=all. What waited is told 951, what comes later is not
// even appended, and nothing of it is shown to consumers until the destination is healthy again.
func TestADestinationUnderItsMinISRFreezesTheSource(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1})
	destination := start(t, process.Spec{Cluster: "dc2"}) // three replicas, min ISR two
	source.createTopic(t, "orders", 1)
	destination.Protect(t, "dr", source.Datacenter, "orders")
	base := source.mustProduce(t, "orders", 0, "healthy")

	destination.stopBroker(t, 3)
	if second := source.mustProduce(t, "orders", 0, "two are enough"); second != base+1 {
		t.Errorf("offset %d after %d", second, base)
	}
	destination.stopBroker(t, 2)
	source.wantAnswer(t, "orders", 0, acksAll(patience, "waiting"), perr.NotEnoughRemoteReplicasAfterAppend, "dr") // appended before the mirror was known to be ill
	source.wantAnswer(t, "orders", 0, acksAll(patience, "refused"), perr.NotEnoughReplicas, "dr")
	source.wantAnswer(t, "orders", 0, send{11, -1, time.Second, "refused too"}, perr.NotEnoughReplicas)
	if seen := source.consume(t, "orders", 0); seen.hw != base+2 || seen.has("waiting") || seen.has("refused") {
		t.Errorf("frozen at %d, yet consumers see up to %d", base+2, seen.hw)
	}

	destination.startBroker(t, 2)
	eventually(t, "acks=all goes on", func() (string, bool) {
		a := source.produce(t, "orders", 0, acksAll(2*time.Second, "healthy again"))
		return a.String(), a.code == perr.None && a.err == nil
	})
	seen := source.consume(t, "orders", 0)
	if !seen.has("waiting") || !seen.has("healthy again") || seen.has("refused") {
		t.Errorf("after the freeze: what waited is committed, what was refused never existed; consumers see %q", seen.bytes)
	}
	destination.awaitSync(t, "dr", "orders")
}
