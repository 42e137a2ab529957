package pair

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
)

// killUnderLoad kills a site while several producers write to it, and returns the values that it acknowledged.
func (d *datacenter) killUnderLoad(t *testing.T) (acked []string) {
	var mu sync.Mutex
	var producers sync.WaitGroup
	ctx, cancel := context.WithCancel(soon(t))
	defer cancel()
	for p := range 8 {
		client := d.eagerClient(t, kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		producers.Go(func() {
			defer client.Close()
			for i := 0; ; i++ {
				value := fmt.Sprintf("record-%d-%d", p, i)
				if client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr() != nil {
					return
				}
				mu.Lock()
				if acked = append(acked, value); len(acked) == 100 {
					d.Kill()
					cancel()
				}
				mu.Unlock()
			}
		})
	}
	producers.Wait()
	if len(acked) < 100 {
		t.Fatalf("only %d records were acknowledged", len(acked))
	}
	return acked
}

// awaitSaved repeats the command of the DIVERGED runbook until it prints all the values.
func (d *datacenter) awaitSaved(t *testing.T, topic string, values ...string) {
	t.Helper()
	eventually(t, "consume --to-end prints every record of "+topic, func() (string, bool) {
		out, code := clusterctl(t, "consume", topic, "--to-end", "--json", "--bootstrap-server", strings.Join(d.Bootstrap(), ","))
		missing := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return strings.Contains(out, `"`+v+`"`) })
		return fmt.Sprintf("exit code %d, missing %q", code, missing), code == 0 && len(missing) == 0
	})
}

func TestDivergedCopyShowsEveryAcknowledgedRecord(t *testing.T) {
	t.Parallel()
	inBothModes(t, process.Spec{Cluster: "west"}, func(t *testing.T, west *datacenter) {
		east := start(t, singleBroker("east"))
		east.createTopic(t, "orders", 1)
		west.protect(t, "dr", east, "orders")
		backup := east.backUp(t)
		east.writeOrders(t, -1, "after the backup")
		write(t, east.transactional(t, "left open"), "in a transaction", "orders")
		acked := east.killUnderLoad(t)
		swap(t, east.Dir, backup)
		east.restart(t)
		west.awaitTopic(t, "dr", "orders", "DIVERGED", func(d described) bool { return d.Phase == "DIVERGED" })
		west.awaitSaved(t, "orders", acked...)

		east.Kill()
		west.Kill()
		west.restart(t)
		west.awaitSaved(t, "orders", acked...)
		out, _ := clusterctl(t, "consume", "orders", "--to-end", "--read-committed", "--bootstrap-server", strings.Join(west.Bootstrap(), ","))
		wantText(t, out, "an open transaction holds back offsets 1 to") // offset 1 is its begin record, a gap to consumers
	})
}

// holdCommits adds a second SYNC mirror and kills it. West then reports records that it never sees committed.
func holdCommits(t *testing.T, east *datacenter) {
	t.Helper()
	north := start(t, singleBroker("north"))
	north.protect(t, "north", east, "orders")
	north.Kill()
}

func TestHaltedCopyShowsWhatItHasReported(t *testing.T) {
	t.Parallel()
	for name, halt := range map[string]func(t *testing.T, east, west *datacenter){
		"paused": func(t *testing.T, _, west *datacenter) {
			west.runMirrors(t, 0, "--pause --mirror dr --topics orders --wait")
		},
		"deleted at the source": func(t *testing.T, east, _ *datacenter) { east.deleteTopic(t, "orders") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
			holdCommits(t, east)
			east.writeOrders(t, 1, "reported")
			west.awaitTopic(t, "dr", "orders", "copied", func(d described) bool { return d.Partitions[0].DestinationOffset == 1 })
			if west.consume(t, "orders", 0).has("reported") {
				t.Fatal("a running mirror shows a record that its source has not committed")
			}
			halt(t, east, west)
			west.awaitSaved(t, "orders", "reported")
		})
	}
}

// The restored source is in a later epoch and has all that west saw committed, as after a clean election.
func TestRestoredSourceDoesNotCutReportedRecords(t *testing.T) {
	t.Run("the same leader", func(t *testing.T) {
		restoreBehindTheMirror(t, func(east *datacenter) {
			east.Kill()
			east.restart(t)
		})
	})
	t.Run("another leader", func(t *testing.T) {
		restoreBehindTheMirror(t, func(east *datacenter) { east.stopBroker(t, east.partition(t, "orders", 0).leader) })
	})
}

// restoreBehindTheMirror restores a source whose mirror has reported a record without hearing of its commit. elect then
// gives the source a new leader epoch.
func restoreBehindTheMirror(t *testing.T, elect func(east *datacenter)) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "east"}, singleBroker("west"), 1)
	holdCommits(t, east)
	backup := east.backUp(t)
	east.writeOrders(t, 1, "reported")
	west.awaitTopic(t, "dr", "orders", "copied", func(d described) bool { return d.Partitions[0].DestinationOffset == 1 })
	west.Kill()
	east.restore(t, backup)
	east.awaitFirstOffset(t, "orders", 0)
	elect(east)
	west.restart(t)
	west.awaitTopic(t, "dr", "orders", "DIVERGED", func(d described) bool { return d.Phase == "DIVERGED" })
	west.awaitSaved(t, "orders", "reported")
	west.expectQuarantine(t)
}
