package pair

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

// The limit of 3 stands for the default of 10,000, which a larger site exceeds.
func TestLagMetricsBeyondThePartitionLimit(t *testing.T) {
	t.Parallel()
	args := []string{"--set", "lockstep.metrics.partitions.max=3"}
	east := site.StartNodes(t, process.Spec{Cluster: "east", Args: args}, site.NodeOptions{})
	west := site.Start(t, process.Spec{Cluster: "west", Brokers: 1, Args: args})
	east.CreateTopic(t, "orders", 4)
	for partition := range int32(4) {
		east.MustProduce(t, "orders", partition, "first")
		east.MustProduce(t, "orders", partition, "second")
	}
	for group, committed := range map[string][]int64{"slow": {0, 1, 0}, "fast": {2, 1}, "beyond": {9}} {
		var offsets kadm.Offsets
		for partition, offset := range committed {
			offsets.AddOffset("orders", int32(partition), offset, -1)
		}
		noError(t, kadm.NewClient(east.Admin.Kafka).CommitAllOffsets(t.Context(), group, offsets))
	}
	west.Protect(t, "dr", east, "orders")

	const absent = -1
	want := func(value float64, of []*site.Datacenter, name string, labels ...string) {
		t.Helper()
		site.Eventually(t, fmt.Sprint(name, labels, " is ", value), func() (string, bool) {
			var all site.Page
			for _, d := range of {
				all.All = append(all.All, d.Metrics(t).All...)
			}
			sum, shown := all.Sum(name, labels...)
			return fmt.Sprint(sum, shown), shown && sum == value || !shown && value == absent
		})
	}
	nodes, single := []*site.Datacenter{east.Node(1).Datacenter, east.Node(2).Datacenter, east.Node(3).Datacenter}, []*site.Datacenter{west}
	for _, of := range [][]*site.Datacenter{nodes, single} {
		want(5, of, "kafka_consumergroup_lag_sum", "consumergroup", "slow", "topic", "orders")
		want(1, of, "kafka_consumergroup_lag", "consumergroup", "slow", "partition", "1")
		want(1, of, "kafka_consumergroup_current_offset", "consumergroup", "slow", "partition", "1")
		want(1, of, "kafka_consumergroup_lag_sum", "consumergroup", "fast")
		want(3, of, "kafka_consumergroup_current_offset_sum", "consumergroup", "fast")
		want(absent, of, "kafka_consumergroup_lag", "consumergroup", "fast")
	}
	want(2, nodes, "kafka_server_consumergroup_omitted_offsets", "reason", "partition_limit")
	want(1, nodes, "kafka_server_consumergroup_omitted_offsets", "reason", "unknown_lag")
	want(absent, nodes, "kafka_consumergroup_lag_sum", "consumergroup", "beyond")
	want(absent, single, "kafka_server_mirror_lag_seconds")
	want(0, single, "kafka_server_mirror_topic_lag_seconds", "mirror", "dr", "topic", "orders")
}
