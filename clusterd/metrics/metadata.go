package metrics

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/clusterd/internal/metasync"
)

var (
	skippedItems    = describe(prefix+"task_skipped_items", "Groups, settings, ACLs, quotas or users that a metadata task does not copy, except groups and settings that its filters exclude; --describe gives the reasons.", "mirror", "task")
	taskFailing     = describe(prefix+"task_failing", "1 while a metadata task is FAILING, such as when ACLs are withheld; --describe gives the reason.", "mirror", "task")
	suspendedTopics = describe(prefix+"cleanup_suspended_topics", "Topics whose retention and compaction wait for --confirm-settings after a failover.")
)

func (d destination) collectMetadataSync(to chan<- prometheus.Metric) {
	sync := metasync.Of(d.Cluster)
	if sync == nil {
		gauge(to, suspendedTopics, 0)
		return
	}
	gauge(to, suspendedTopics, float64(len(sync.SuspendedTopics())))
	for _, t := range sync.Tasks() {
		if !t.Running() {
			continue
		}
		age := math.Inf(1)
		if !t.LastSuccess.IsZero() {
			age = time.Since(t.LastSuccess).Seconds()
		}
		gauge(to, lastDone, age, string(t.Mirror), t.Task)
		gauge(to, taskFailing, one(t.Failing()), string(t.Mirror), t.Task)
		gauge(to, skippedItems, float64(t.Skipped), string(t.Mirror), t.Task)
	}
}
