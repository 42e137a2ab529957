package pair

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

// topicNames asks a broker, because kadm caches metadata for seconds.
func (d *datacenter) topicNames(t *testing.T) (names []string) {
	t.Helper()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), d.admin.Kafka)
	noError(t, err)
	for _, topic := range resp.Topics {
		names = append(names, *topic.Topic)
	}
	copies, err := admin.OldCopies(t.Context(), d.admin.Kafka)
	noError(t, err)
	for name := range copies {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// churn creates topics, and deletes them once the destination has their copies, a batch at a time.
func (d *datacenter) churn(t *testing.T, destination *datacenter, count, batch int) {
	t.Helper()
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprintf("job-%04d", i)
	}
	for some := range slices.Chunk(names, batch) {
		if created, err := d.kadm().CreateTopics(t.Context(), 1, -1, nil, some...); err != nil || created.Error() != nil {
			t.Fatal(err, created.Error())
		}
		eventually(t, "the copies exist", func() (string, bool) {
			names := destination.topicNames(t)
			return fmt.Sprint(len(names), " topics"), !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(names, name) })
		})
		if deleted, err := d.kadm().DeleteTopics(t.Context(), some...); err != nil || deleted.Error() != nil {
			t.Fatal(err, deleted.Error())
		}
	}
}

func (d *datacenter) awaitAllWell(t *testing.T, deletedCopies int) {
	t.Helper()
	eventually(t, d.Cluster+" reports no problem", func() (string, bool) {
		var status admin.Status
		_, body := d.Get(t, "/v1/status")
		err := json.Unmarshal([]byte(body), &status)
		return body, err == nil && status.Verdict == admin.ProtectionFull && len(status.Problems) == 0 && status.DeletedCopies == deletedCopies
	})
	if code, h := d.mirrorsHealth(t); code != http.StatusOK {
		t.Errorf("health of %s: %d %+v", d.Cluster, code, h)
	}
}

func TestShortLivedTopicsRaiseNoAlarm(t *testing.T) {
	t.Parallel()
	limits := []string{"--set", "lockstep.max.topics=301", "--set", "lockstep.max.partitions=301"}
	source, destination := start(t, process.Spec{Cluster: "dc1", Brokers: 1}), start(t, process.Spec{Cluster: "dc2", Brokers: 1, Args: limits})
	const count = 1443
	destination.createMirror(t, "dr", source)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	source.churn(t, destination, count, 300)
	source.createTopic(t, "orders", 1)
	source.produceOnceOpen(t, "orders", "live")
	destination.awaitDeletedCopies(t, count)
	destination.awaitAllWell(t, count)
	source.awaitAllWell(t, 0)
	destination.onMirror(t, 0, "No failed partitions", "--describe", "--failed")
	destination.onMirror(t, 0, "keeps 1443 read-only copies", "--describe")
	if out := destination.mustCLI(t, "--failover", "--preview", "--mirror", "dr"); strings.Contains(out, "job-") {
		t.Errorf("the preview:\n%s", out)
	}
	if _, page := destination.Get(t, "/metrics"); strings.Contains(page, `mirror="dr",topic="job-`) {
		t.Error("a deleted topic has mirror metrics")
	}

	source.Kill()
	began := time.Now()
	destination.onMirror(t, 0, "failover of 1 topic(s)", "--failover", "--wait")
	t.Logf("the failover took %s", time.Since(began))
	destination.mustProduce(t, "orders", 0, "after the failover")
	eventually(t, "the names of the copies are free", func() (string, bool) {
		return "job-0000 exists", !slices.Contains(destination.topicNames(t), "job-0000")
	})
	destination.createTopic(t, "job-0000", 1)
	if copies := destination.awaitDeletedCopies(t, count); !core.IsOldCopy(copies[0].TopicName) {
		t.Errorf("the first copy is %q", copies[0].TopicName)
	}
	destination.onMirror(t, 0, "Would remove 10 copies", "--prune", "--topics", "job-000.", "--dry-run")
	destination.onMirror(t, 0, "Removed 1443 of 1443", "--prune")
	destination.awaitDeletedCopies(t, 0)
	if left := destination.topicNames(t); !slices.Equal(left, []string{"job-0000", "orders"}) {
		t.Errorf("%d topics are left", len(left))
	}
}

func TestDeletedCopiesCanBeOpenedOrExpireAtAMultiNodeSite(t *testing.T) {
	t.Parallel()
	source, destination := start(t, process.Spec{Cluster: "dc1", Brokers: 1}), startNodes(t, process.Spec{Cluster: "dc2"}, site.NodeOptions{})
	destination.createMirror(t, "dr", source)
	source.createTopic(t, "orders", 1)
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	source.churn(t, destination, 6, 3)
	destination.awaitDeletedCopies(t, 6)
	destination.awaitAllWell(t, 6)

	destination.onMirror(t, 0, "job-0000", "--stop", "--topics", "job-0000", "--wait")
	destination.produceOnceOpen(t, "job-0000", "deleted by mistake")
	const setting = "lockstep.deleted.topic.retention.ms"
	testenv.ErrorContains(t, destination.admin.ConfigureMirror(t.Context(), "dr", map[string]string{setting: "7d"}), "milliseconds")
	noError(t, destination.admin.ConfigureMirror(t.Context(), "dr", map[string]string{setting: "1"}))
	destination.awaitDeletedCopies(t, 0)
	eventually(t, "only the live and the opened topic are left", func() (string, bool) {
		left := destination.topicNames(t)
		return fmt.Sprint(left), slices.Equal(left, []string{"job-0000", "orders"})
	})
}
