package pair

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	link "lockstep/testkit/wire"
)

// The NATS link stays up but delivers no floors, as while TCP recovers a lost packet. A stream's refresh would bring
// them 50 to 100 ms after the record has arrived.
func TestDistantAcksDoNotWaitForFloorsThatNATSHoldsUp(t *testing.T) {
	t.Parallel()
	const rtt, soonestRefresh = 10 * time.Millisecond, 50 * time.Millisecond
	misaddressFloors := func(_ link.Way, pass func([]byte)) func([]byte) {
		return func(b []byte) { pass(bytes.ReplaceAll(b, []byte(".floors."), []byte(".nobody."))) }
	}
	source, road := site.StartBehind(t, process.Spec{Cluster: "dc1", Brokers: 1}, site.Filters{NATS: misaddressFloors})
	road.Each(func(w *link.Wire) { w.Delay(link.Down, rtt) })
	destination := start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	source.CreateTopic(t, "orders", 1)
	destination.CreateMirror(t, "dr", source, "bootstrap.servers", road.Bootstrap())
	destination.StartSync(t, "dr", "orders")
	destination.AwaitSync(t, "dr", "orders")
	destination.awaitLink(t, "NATS_OPEN")
	site.Eventually(t, "three acks in a row are faster than a refresh", func() (string, bool) {
		for range 3 {
			sent := time.Now()
			source.MustProduce(t, "orders", 0, "record")
			if took := time.Since(sent); took >= soonestRefresh {
				return fmt.Sprint("an ack took ", took), false
			}
		}
		return "", true
	})
	destination.awaitLink(t, "NATS_OPEN")
}
