package pair

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	"lockstep/protocol/messages"
	site "lockstep/testkit/datacenter"
	link "lockstep/testkit/wire"
)

// splitBrain leaves the topics writable at both sites. Each has the record "shared" in orders.
func splitBrain(t *testing.T, east *datacenter, topics ...string) (west *datacenter) {
	t.Helper()
	west = start(t, singleBroker("west"))
	for _, topic := range topics {
		east.createTopic(t, topic, 1)
	}
	west.protect(t, "dr", east, strings.Join(topics, ","))
	east.writeOrders(t, -1, "shared")
	west.runMirrors(t, 0, "--stop --mirror dr --topics .* --wait")
	return west
}

func TestConsentCoversOnlyTheLastList(t *testing.T) { // C14
	t.Parallel()
	inBothModes(t, singleBroker("east"), func(t *testing.T, east *datacenter) {
		west := splitBrain(t, east, "orders", "clicks")
		const failback = "--failback --mirror dr --topics orders,clicks"
		east.writeOrders(t, -1, "1", "2")
		west.runMirrors(t, 1, failback, "offsets 1 to 2")

		mustStop(t, east)
		east.restart(t)
		east.writeOrders(t, -1, "3")
		west.runMirrors(t, 1, failback+" --accept-source", "offsets 1 to 3", "more than the last list showed")
		east.mustProduce(t, "clicks", 0, "in a topic that was not listed")
		west.runMirrors(t, 1, failback+" --accept-source", `"clicks"`, "offsets 0 to 0")
		east.expectQuarantine(t)

		west.runMirrors(t, 0, failback+" --accept-source", "1-3", "0-0")
		east.sameLogAs(t, west, "orders", 1)
	})
}

func TestConsentToAStartCoversOnlyTheLastList(t *testing.T) { // C14
	t.Parallel()
	east := start(t, singleBroker("east"))
	west := splitBrain(t, east, "orders")
	east.createMirror(t, "back", west)
	const mirrorWest = "--start --mirror back --topics orders"
	east.writeOrders(t, -1, "1")
	west.runMirrors(t, 1, "--failback --mirror dr --topics orders", "offsets 1 to 1") // through another mirror of east
	east.writeOrders(t, -1, "2")
	east.runMirrors(t, 1, mirrorWest+" --accept-source", "more records at stake than the last list showed", "offsets 1 to 2")
	east.expectQuarantine(t)
	east.runMirrors(t, 0, mirrorWest+" --accept-source", "Moved to quarantine at east: topic orders partition 0 offsets 1 to 2")
	east.expectQuarantine(t, "1-2")
}

func TestConsentWithoutAListPrintsWhatItGaveUp(t *testing.T) {
	t.Parallel()
	east := start(t, singleBroker("east"))
	west := splitBrain(t, east, "orders")
	east.writeOrders(t, -1, "1", "2")
	west.runMirrors(t, 0, "--delete --mirror dr") // only a comparison of the batches can now find where the logs part
	east.createMirror(t, "back", west)
	east.runMirrors(t, 0, "--start --mirror back --topics orders --accept-source --json", `"from": 1,`, `"to": 3,`)
	east.expectQuarantine(t, "1-2")
}

func TestConsentToARecoveryCoversOnlyTheListedOffsets(t *testing.T) { // R11
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "0")
	older := east.backUp(t)
	east.writeOrders(t, -1, "1")
	newer := east.backUp(t)
	east.writeOrders(t, -1, "2")
	east.restore(t, newer)
	west.awaitTopic(t, "dr", "orders", "DIVERGED", func(now described) bool { return now.Phase == "DIVERGED" })
	west.runMirrors(t, 1, "--recover --mirror dr --topics orders", "gives up offsets 2 to 2")

	east.restore(t, older)
	mustStop(t, east)
	east.restart(t) // west would wait half a minute before it believes a lower leader epoch
	const accept = "--recover --mirror dr --topics orders --accept-source"
	west.runMirrors(t, 1, accept, "gives up offsets 1 to 2")
	west.expectQuarantine(t)
	west.runMirrors(t, 0, accept, "Moved to quarantine at west: topic orders partition 0 offsets 1 to 2")
	west.expectQuarantine(t, "1-2")
}

func TestFailbackListsWhatARestoredWriterHasLost(t *testing.T) { // C14
	t.Parallel()
	east := start(t, singleBroker("east"))
	west := startNodes(t, process.Spec{Cluster: "west", Brokers: 3}, site.NodeOptions{})
	east.createTopic(t, "orders", 1)
	west.protect(t, "dr", east, "orders")
	east.writeOrders(t, -1, "0", "1")
	mustStop(t, west)
	backup := func(id int32) string { return west.volume(id) + ".backup" }
	for id := int32(1); id <= 3; id++ {
		noError(t, os.CopyFS(backup(id), os.DirFS(west.volume(id))))
	}
	west.restart(t)
	west.awaitSync(t, "dr", "orders")
	east.writeOrders(t, -1, "2", "3")
	west.runMirrors(t, 0, "--pause --mirror dr --topics orders --wait")
	east.writeOrders(t, -1, "4")
	west.runMirrors(t, 0, "--failover --mirror dr --wait")

	mustStop(t, west)
	for id := int32(1); id <= 3; id++ {
		swap(t, west.volume(id), backup(id))
	}
	west.restart(t)
	awaitOutput(t, []string{"partitions", "accept-loss", "--topic", "orders", "--bootstrap-server", strings.Join(west.Bootstrap(), ",")}, "orders/0")
	west.writeOrders(t, -1, "new")
	west.runMirrors(t, 1, "--failback --mirror dr", "offsets 2 to 4")
	west.runMirrors(t, 0, "--failback --mirror dr --accept-source")
	east.expectQuarantine(t, "2-4")
	east.sameLogAs(t, west, "orders", 1)
}

// slowMirror creates a mirror whose comparisons can be held while they ask the source. compare runs one of topic orders,
// calls meanwhile during that wait, and returns its tails.
func (d *datacenter) slowMirror(t *testing.T, source *datacenter) (compare func(meanwhile func()) []messages.AddTopicsToMirrorResponseTail) {
	t.Helper()
	frames := link.NewFrames()
	slow, err := link.NewFiltered(source.Bootstrap()[0], frames.Filter)
	noError(t, err)
	t.Cleanup(slow.End)
	d.createMirror(t, "slow", source, "bootstrap.servers", slow.Address())
	return func(meanwhile func()) []messages.AddTopicsToMirrorResponseTail {
		frames.Hold(messages.KeyDescribeClusterMirrors)
		before := frames.Seen(messages.KeyDescribeClusterMirrors)
		var compared *messages.AddTopicsToMirrorResponse
		answered := make(chan error, 1)
		go func() {
			response, err := d.admin.Kafka.Request(t.Context(), &messages.AddTopicsToMirrorRequest{Version: 1, MirrorName: "slow", CompareTopics: []string{"orders"}})
			compared, _ = response.(*messages.AddTopicsToMirrorResponse)
			answered <- err
		}()
		eventually(t, "the comparison asks the source", func() (string, bool) {
			seen := frames.Seen(messages.KeyDescribeClusterMirrors)
			return fmt.Sprint(seen, " requests"), seen > before
		})
		meanwhile()
		frames.Release()
		noError(t, site.Await(t, "the comparison", answered))
		if compared.ErrorCode != 0 || len(compared.Topics) != 1 || compared.Topics[0].ErrorCode != 0 {
			t.Fatalf("the comparison has failed: %+v", compared)
		}
		return compared.Tails
	}
}

// A pattern or the automatic rejoin can start a topic while an operator's command compares it.
func TestComparisonListsNothingOfATopicThatStartsMeanwhile(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "at east")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.writeOrders(t, -1, "at west")
	if tails := east.slowMirror(t, west)(func() { east.protect(t, "back", west, "orders") }); len(tails) > 0 {
		t.Errorf("west has every record of east, but the comparison lists %+v", tails)
	}
}

func TestFailoverThatIsHeardOfDuringAComparisonIsNoRestore(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, singleBroker("west"))
	east.createTopic(t, "orders", 1)
	notices := link.NewFrames()
	notices.Hold(messages.KeySupersedeMirrorTopics)
	toEast, err := link.NewFiltered(east.Bootstrap()[0], notices.Filter)
	noError(t, err)
	defer toEast.End()
	west.createMirror(t, "dr", east, "bootstrap.servers", toEast.Address())
	west.runMirrors(t, 0, "--start --mirror dr --topics orders --sync --wait")
	east.writeOrders(t, -1, "at both")
	failOverWithTail(t, east, west, func() { east.writeOrders(t, 1, "only at east") })
	east.restart(t)
	tails := east.slowMirror(t, west)(func() {
		notices.Release()
		eventually(t, "west knows that east has heard", func() (string, bool) {
			out, _ := west.cli(t, "--describe", "--mirror", "dr")
			return out, strings.Contains(out, "takes no more writes")
		})
	})
	if len(tails) != 1 || tails[0].Contested {
		t.Errorf("the last record was never acknowledged with acks=all, but the comparison lists %+v", tails)
	}
}
