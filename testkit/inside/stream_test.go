package inside

import (
	"testing"
	"time"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestFetchResponsesLeaveOutIdlePartitions(t *testing.T) {
	t.Parallel()
	const partitions, records = 40, 50
	source, destination := Start(t, "east", 1, nil), Start(t, "west", 1, nil)
	source.CreateTopic(t, "orders", partitions)
	destination.Protect(t, "dr", source.Datacenter, "orders", "fetch.wait.max.ms", "3000")

	start := time.Now()
	before := destination.Metric(t, "lockstep_fetcher_answers_total")
	for range records {
		source.MustProduce(t, "orders", 0, "v")
	}
	listed := destination.Metric(t, "lockstep_fetcher_answers_total") - before
	// Ordinary fetches would list every partition for every record. A stream adds only refreshes.
	if most := 4*records + partitions*(4+time.Since(start).Seconds()); listed < records || listed > most {
		t.Errorf("responses listed %.0f partitions for %d records, want at most %.0f", listed, records, most)
	}
}

func TestIdlePartitionsRenewTheirClaimInBulk(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	const partitions = 60
	source, destination := Start(t, "east", 1, nil), Start(t, "west", 1, nil)
	source.CreateTopic(t, "orders", partitions)
	destination.Protect(t, "dr", source.Datacenter, "orders", "fetch.wait.max.ms", "200")

	var claimed int64
	var entries float64
	destination.AwaitTopic(t, "dr", "orders", "a newer T without an entry for each partition", func(now dc.Described) bool {
		if now.ClaimTimeMs == claimed {
			return false
		}
		before := entries
		claimed, entries = now.ClaimTimeMs, destination.Metric(t, "lockstep_fetcher_answers_total")+destination.Metric(t, "lockstep_bus_evidence_received_total")
		// T moves about once a second. In that time NATS repeats a third of the partitions, and the stream sends five entries.
		// Without bulk renewal the stream alone would send five for each partition.
		return dc.InSync(now) && entries-before < partitions
	})
}
