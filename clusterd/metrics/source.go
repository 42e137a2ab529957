package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
)

// source is what this cluster does for mirrors of it.
type source struct{ Process }

var (
	acks = describe(prefix+"acks_total", "Batches acknowledged, by the mode of the ledger entry that released them.", "mode")
	wait = describe(prefix+"sync_replication_latency_ms", "Time from appending an acks=all batch until every in-sync replica of the "+
		"mirror has it, in ms. A failed batch is counted with the time it waited.", "mirror", "topic")
	stages = describe(prefix+"ack_stage_ms", "Latency of acks=all batches by stage, in ms since the leader's append: leader, isr, "+
		"mirrors, total. On a destination: destination_append (fetch response to the leader's disk) and destination_isr (from there "+
		"to all in-sync replicas).", "stage")
	registered = describe(prefix+"registered_topics", "Topics whose acks wait for a mirror.", "mirror")
	released   = describe(prefix+"released_topics", "Topics released by an operator that have not returned to SYNC.", "mirror")
	leaving    = describe(prefix+"leaving_topics", "Released topics whose acks still wait for the mirror until its claim lease ends.", "mirror")
	heldBy     = describe(prefix+"gate_held_by", "Partitions whose high watermark is currently held back by a mirror.", "mirror")
	stalled    = describe(prefix+"gate_stalled", "Partitions whose high watermark a mirror has kept from advancing for 4 seconds or more.", "mirror")
	underMin   = describe(prefix+"gate_under_min_isr", "Partitions blocked because a mirror has fewer in-sync replicas than it requires.", "mirror")
	diskFull   = describe(prefix+"gate_disk_full", "Partitions blocked because a mirror's destination has a full disk.", "mirror")
	unheard    = describe(prefix+"gate_unknown", "Partitions waiting for a mirror's first progress report after a leader change or registration.", "mirror")
	weakAcks   = describe(prefix+"unprotected_acks_total", "Batches accepted with acks=0 or acks=1 on synchronously mirrored topics. They may be lost in a failover.")
)

// Describe implements prometheus.Collector.
func (source) Describe(to chan<- *prometheus.Desc) {
	declare(to, acks, wait, stages, registered, released, leaving, heldBy, stalled, underMin, diskFull, unheard, weakAcks)
}

// Collect implements prometheus.Collector.
func (s source) Collect(to chan<- prometheus.Metric) {
	for _, m := range broker.AckModes() {
		counter(to, acks, s.Cluster.Acks(m), m.String())
	}
	counter(to, weakAcks, s.Cluster.Acks(broker.AckUnprotected))
	for _, w := range s.Cluster.AckWaits() {
		if name, known := s.topic(w.Topic); known {
			distribution(to, wait, w.Snapshot, string(w.Mirror), name)
		}
	}
	for _, stage := range broker.AckStages() {
		distribution(to, stages, s.Cluster.AckStage(stage), stage.String())
	}
	if s.Fetchers != nil {
		distribution(to, stages, s.Fetchers.Appends(), "destination_append")
	}
	s.gates(to)
}

func (s source) gates(to chan<- prometheus.Metric) {
	counts := map[*prometheus.Desc]map[string]int{registered: {}, released: {}, leaving: {}, heldBy: {}, stalled: {}, underMin: {}, diskFull: {}, unheard: {}}
	for key, entry := range s.Cluster.Registrations().Entries {
		name := string(key.Mirror.Mirror)
		for _, values := range counts {
			values[name] += 0
		}
		if !s.Cluster.IsController() {
			continue
		}
		if entry.Epoch != 0 {
			counts[registered][name]++
		}
		if entry.Released != 0 {
			counts[released][name]++
		}
		if entry.Leaving {
			counts[leaving][name]++
		}
	}
	img, now := s.Cluster.Newest(), s.Cluster.Now()
	for id, registrations := range img.Sync {
		// What another cluster has taken over waits for nobody: its mirror reports no more, and that is no alarm.
		if t := img.Topics[id]; t != nil && !registrations.Fence.Moved {
			for index := range int32(len(t.Partitions)) {
				if r, led := s.Cluster.Leader(core.PartitionID{Topic: id, Index: index}); led {
					countGates(counts, r.Gates(), now)
				}
			}
		}
	}
	for d, values := range counts {
		each(to, d, values)
	}
}

func countGates(counts map[*prometheus.Desc]map[string]int, p highwater.PublishGates, now core.Now) {
	for _, g := range p.Gates {
		name := string(g.Key.Mirror)
		if g.HoldsSince != 0 {
			counts[heldBy][name]++
		}
		if g.Stalled(now) {
			counts[stalled][name]++
		}
		if g.DiskFull {
			counts[diskFull][name]++
		}
		if g.UnderMin {
			counts[underMin][name]++
		}
		if g.Floor == core.Unknown {
			counts[unheard][name]++
		}
	}
}
