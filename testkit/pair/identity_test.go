package pair

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
)

func (d *datacenter) deleteTopic(t *testing.T, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	deleted, err := kadm.NewClient(d.admin.Kafka).DeleteTopic(ctx, name)
	if err == nil {
		err = deleted.Err
	}
	if err != nil {
		t.Fatalf("delete %s on %s: %v", name, d.Cluster, err)
	}
}

// logged waits for a line of the process's log that has all words.
func (d *datacenter) logged(t *testing.T, words ...string) {
	t.Helper()
	eventually(t, fmt.Sprintf("a line of the log of %s has %q", d.Cluster, words), func() (string, bool) {
		text, err := os.ReadFile(filepath.Join(d.Dir, "clusterd.log"))
		if err != nil {
			return err.Error(), false
		}
	next:
		for line := range strings.Lines(string(text)) {
			for _, w := range words {
				if !strings.Contains(line, w) {
					continue next
				}
			}
			return line, true
		}
		return "no such line", false
	})
}

// Who may mirror whom: not oneself, not under a name that another cluster holds, and not in a ring.
func TestMirrorsOfOneselfOrUnderATakenNameAreRefused(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1})
	near := start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	far := start(t, process.Spec{Cluster: "dc3", Brokers: 1})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := source.admin.CreateMirror(ctx, "self", map[string]string{"bootstrap.servers": strings.Join(source.Bootstrap(), ",")})
	if err == nil || !strings.Contains(err.Error(), "this cluster") {
		t.Errorf("a mirror of itself: %v", err)
	}

	source.createTopic(t, "orders", 1)
	near.Protect(t, "dr", source.Datacenter, "orders")
	far.createMirror(t, "dr", source)
	far.startSync(t, "dr", "orders")
	far.awaitTopic(t, "dr", "orders", "told that the name is taken", func(now described) bool {
		return now.EffectiveMirrorType == admin.Async && now.ErrorMessage != nil && strings.Contains(*now.ErrorMessage, "dc2") && strings.Contains(*now.ErrorMessage, "--forget")
	})
	source.mustProduce(t, "orders", 0, "the holder of the name gates, the other one copies")
	far.awaitTopic(t, "dr", "orders", "in possession of the record", func(now described) bool { return now.Partitions[0].DestinationOffset == 1 })
	far.pause(t)
	source.mustProduce(t, "orders", 0, "nobody waits for the refused one")
	near.pause(t)
	source.wantAnswer(t, "orders", 0, acksAll(time.Second, "held"), perr.MirrorSyncReplicationTimeout)
	near.resume(t)

	source.createMirror(t, "back", near)
	results, err := source.admin.StartTopics(ctx, "back", []string{"orders"}, nil, admin.Sync)
	if err == nil && (len(results) != 1 || results[0].Err == nil) {
		t.Errorf("a ring of two clusters: %+v", results)
	}
	source.mustProduce(t, "orders", 0, "still writable")
}
