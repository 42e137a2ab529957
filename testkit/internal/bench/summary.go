package bench

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// headlines are the rows of the summary, in its order. A row that was not measured is left out.
var headlines = []string{
	"RTT 50ms, 100 records/s: client p50",
	"RTT 50ms, 100 records/s: client p50, Kafka, 15 producers",
	"RTT 50ms, 1000 records/s: client p50",
	"RTT 50ms, 1000 records/s: client p50, Kafka, 150 producers",
	"RTT 50ms, 1000 records/s: client p50, 3 + 3 nodes",
	"RTT 50ms, 1000 records/s: client p99",
	"RTT 50ms, 1000 records/s: Java client p99",
	"RTT 50ms, TLS, 0 % loss: client p50",
	"RTT 50ms, TLS, 0 % loss: client p99",
	"RTT 50ms, TLS, 0.1 % loss: client p50",
	"RTT 50ms, TLS, 0.1 % loss: client p99",
	"RTT 50ms, one partition: SYNC",
	"RTT 50ms, 1000 records/s: lost on a kill, SYNC",
	"RTT 50ms, 1000 records/s: lost on a kill, MirrorMaker 2",
	"RF 3, 16 KiB batches: produce",
	"RF 3, 1 MB batches: produce",
	"RF 3, 1 MB batches: produce, 3 nodes",
	"RF 1, 16 KiB batches: produce",
	"RF 3, 1 MB batches: catch-up read",
	"Retention running, 10000 records/s: device writes per byte stored",
	"64 groups, 3 nodes: offset commits",
	"100000 partitions: growth of ack p50",
	"100000 partitions: ack p99",
	"100000 partitions: idle CPU, both sites",
	"100000 partitions: memory, both sites",
	"5000 partitions: failover",
	"100000 partitions: failover",
	"100000 partitions: failover, then a write to each",
	"2000 topics: producers' wait in a switchover",
}

// summary is the results section of a page. dir leads from the page to the full results.
func (r *report) summary(dir string) string {
	var b strings.Builder
	b.WriteString(r.failures())
	b.WriteString("| Case | Median (range) | Ratio |\n|---|---|---|\n")
	for _, name := range headlines {
		if i := slices.IndexFunc(r.Rows, func(result row) bool { return result.Name == name }); i >= 0 {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", name, r.Rows[i].measured(), r.Rows[i].relative())
		}
	}
	var machines []string
	for _, invocation := range r.Runs {
		machine, _, _ := strings.Cut(invocation.Machine, loadAverage)
		if !slices.Contains(machines, machine) {
			machines = append(machines, machine)
		}
	}
	fmt.Fprintf(&b, "\nMeasured on %s. The [full results](%s) have %d rows, the plots and the commands.\n",
		strings.Join(machines, " and on "), path.Join(dir, "results.md"), len(r.published().Rows))
	return b.String()
}
