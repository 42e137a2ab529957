package metrics

import (
	"context"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// fresh is how old the newest answer of a source may be for what it says to be called known: the claim lease.
// An idle fetch is answered at least once a second.
const fresh = 10 * time.Second

// destination is what the mirrors of this cluster know.
type destination struct{ Process }

var (
	lagOffsets      = describe(prefix+"lag_offsets", "Source high watermark minus the local log end offset.", "mirror", "topic", "partition")
	lagBytes        = describe(prefix+"lag_bytes", "Estimated size of the records not yet mirrored.", "mirror", "topic", "partition")
	lagSeconds      = describe(prefix+"lag_seconds", "Seconds since the oldest unmirrored record was first seen on the source; 0 when caught up.", "mirror", "topic", "partition")
	topicLagOffsets = describe(prefix+"topic_lag_offsets", "Sum of lag_offsets in a topic, at any number of partitions. Absent if any of them is unknown.", "mirror", "topic")
	topicLagSeconds = describe(prefix+"topic_lag_seconds", "Highest known lag_seconds in a topic, at any number of partitions. 0 only if every partition is caught up.", "mirror", "topic")
	desired         = describe(prefix+"topic_desired_sync", "1 if the topic is configured as SYNC, 0 for ASYNC.", "mirror", "topic")
	effective       = describe(prefix+"topic_effective_sync", "1 while the source's acks wait for this mirror, 0 for ASYNC.", "mirror", "topic")
	rpo             = describe(prefix+"rpo_seconds", "Seconds since this cluster was last known to hold every acks=all record; 0 while the copy "+
		"is PROTECTED. Absent if the topic was never SYNC.", "mirror", "topic")
	topics     = describe(prefix+"topics", "Topics of a mirror by phase.", "mirror", "phase")
	partitions = describe(prefix+"partitions", "Partitions of a mirror by state.", "mirror", "state")
	failing    = describe(prefix+"sync_partitions_failing", "Partitions whose fetches are failing. Absent while the status of any other partition is unknown.", "mirror", "topic")
	rejected   = describe(prefix+"sync_registration_rejected_total", "Sync registrations that the source rejected or ended.", "mirror", "reason")
	failures   = describe(prefix+"sync_partition_fetch_failures_total", "Failed partition fetches. INVALID_SYNC_REGISTRATION and "+
		"PROPAGATING reject only sync mode; records are still mirrored.", "mirror", "topic", "partition", "reason")
	lastDone = describe(prefix+"task_last_success_age_seconds", "Seconds since each mirror task last succeeded, for the stalest "+
		"partition; +Inf if it has not succeeded since startup.", "mirror", "task")
	unanswered = describe(prefix+"described", "1 if the mirror responded to this scrape; 0 if it was too busy, in which case its other metrics are absent.", "mirror")
)

// Describe implements prometheus.Collector.
func (destination) Describe(to chan<- *prometheus.Desc) {
	declare(to, lagOffsets, lagBytes, lagSeconds, topicLagOffsets, topicLagSeconds, desired, effective, rpo, topics, partitions, failing, rejected, failures, lastDone, unanswered, skippedItems, taskFailing, suspendedTopics)
}

// Collect implements prometheus.Collector.
func (d destination) Collect(to chan<- prometheus.Metric) {
	d.collectMetadataSync(to)
	single := d.single()
	var failed map[mirrorPartition]map[string]int64
	if d.Fetchers != nil && single {
		failed = d.failures()
	}
	if !d.Cluster.IsController() { // the controller reports the mirrors, and each node its own fetches
		for key, reasons := range failed {
			for reason, n := range reasons {
				if topic, known := d.topic(key.id.Topic); known {
					counter(to, failures, n, string(key.mirror), topic, number(key.id.Index), reason)
				}
			}
		}
		return
	}
	for _, name := range d.Cluster.Mirrors() {
		m, ok := d.mirror(name)
		if !ok {
			gauge(to, unanswered, 0, string(name))
			continue
		}
		if !m.Exists {
			continue
		}
		gauge(to, unanswered, 1, string(name))
		for reason, n := range d.Cluster.MirrorRejections(name) {
			counter(to, rejected, n, string(name), reason)
		}
		d.collect(to, m, single)
		d.tasks(to, m)
		for _, t := range m.Topics {
			for i := range t.Partitions {
				for reason, n := range failed[mirrorPartition{name, core.PartitionID{Topic: t.Topic, Index: int32(i)}}] {
					counter(to, failures, n, string(name), t.Name, number(int32(i)), reason)
				}
			}
			if single {
				d.unfailed(to, name, t, failed)
			}
		}
	}
}

func (d destination) collect(to chan<- prometheus.Metric, m mirror.Description, single bool) {
	name := string(m.Mirror)
	phases, states := map[string]int{}, map[string]int{}
	for phase := mirror.Async; phase <= mirror.Orphaned; phase++ {
		phases[phase.String()] = 0
	}
	phases["DELETED"] = len(m.Deleted)
	for _, t := range m.Topics {
		phases[t.Phase.String()]++
		if fetched(t) { // nothing is wanted of a stopped one
			gauge(to, desired, float64(t.Desired), name, t.Name)
			gauge(to, effective, float64(t.Effective), name, t.Name)
		}
		if age, known := exposure(t, d.Cluster.Now()); known {
			gauge(to, rpo, age.Seconds(), name, t.Name)
		}
		down, known := 0, true
		offsets, behind, complete := int64(0), time.Duration(0), fetched(t)
		for _, p := range t.Partitions {
			states[p.State]++
			lag, measured := d.lag(m.Mirror, t, p)
			switch {
			case p.Failing:
				down++
			case !measured:
				known = false
			}
			if measured {
				offsets, behind = offsets+lag.Offsets, max(behind, time.Duration(lag.BehindNs))
			}
			complete = complete && measured
			if measured && single {
				labels := []string{name, t.Name, number(p.Partition)}
				gauge(to, lagOffsets, float64(lag.Offsets), labels...)
				gauge(to, lagBytes, float64(lag.Bytes), labels...)
				gauge(to, lagSeconds, time.Duration(lag.BehindNs).Seconds(), labels...)
			}
		}
		if complete {
			gauge(to, topicLagOffsets, float64(offsets), name, t.Name)
		}
		if complete || behind > 0 {
			gauge(to, topicLagSeconds, behind.Seconds(), name, t.Name)
		}
		if known && fetched(t) {
			gauge(to, failing, float64(down), name, t.Name)
		}
	}
	for phase, n := range phases {
		gauge(to, topics, float64(n), name, phase)
	}
	for state, n := range states {
		gauge(to, partitions, float64(n), name, state)
	}
}

// fetched reports whether the topic follows a source now.
func fetched(t mirror.TopicDescription) bool {
	return t.Phase != mirror.Stopping && t.Phase != mirror.Stopped
}

// lag is false when the source was not heard of the partition lately: what it said before says nothing of now.
func (d destination) lag(name core.MirrorName, t mirror.TopicDescription, p mirror.PartitionDescription) (broker.MirrorLag, bool) {
	lag, ok := d.Cluster.MirrorLag(name, core.PartitionID{Topic: t.Topic, Index: p.Partition})
	return lag, ok && fetched(t) && lag.AgeNs <= fresh.Nanoseconds()
}

func (d destination) fetchAge(name core.MirrorName, t mirror.TopicDescription) time.Duration {
	return time.Duration(d.Cluster.MirrorFetchAge(name, t.Topic, len(t.Partitions)))
}

// exposure is how old the newest instant is up to which nothing that was acknowledged can be missing.
func exposure(t mirror.TopicDescription, now core.Now) (time.Duration, bool) {
	switch {
	case standing.Of(t.Copy()) == standing.Protected:
		return 0, true
	case t.T.Clock == 0 || !fetched(t):
		return 0, false
	default:
		// T is read from the source's clock, which may be ahead. Only a protected copy may show 0.
		return time.Duration(max(1, now.Wall-t.T.Clock)) * time.Millisecond, true
	}
}

// tasks are what a mirror does again and again.
func (d destination) tasks(to chan<- prometheus.Metric, m mirror.Description) {
	name, any := string(m.Mirror), false
	fetch, evidence, gated := time.Duration(0), time.Duration(0), false
	now := d.Cluster.Now()
	for _, t := range m.Topics {
		if !fetched(t) {
			continue
		}
		any = true
		fetch = max(fetch, d.fetchAge(m.Mirror, t))
		if t.Phase == mirror.Sync {
			gated = true
			age := time.Duration(math.MaxInt64)
			if t.ContactWall != 0 {
				age = time.Duration(now.Wall-t.ContactWall) * time.Millisecond
			}
			evidence = max(evidence, age)
		}
	}
	if !any {
		return
	}
	gauge(to, lastDone, seconds(fetch), name, "fetch")
	if gated {
		gauge(to, lastDone, seconds(evidence), name, "evidence")
	}
	if d.Fetchers != nil {
		age, ok := d.Fetchers.MetadataRead(m.Mirror)
		if !ok {
			age = math.MaxInt64
		}
		gauge(to, lastDone, seconds(age), name, "metadata")
	}
}

func seconds(d time.Duration) float64 {
	if d == math.MaxInt64 {
		return math.Inf(1)
	}
	return max(0, d.Seconds())
}

type mirrorPartition struct {
	mirror core.MirrorName
	id     core.PartitionID
}

// The KIP's reasons; every other failure goes by the name of its code.
const (
	reasonInvalid     = "INVALID_SYNC_REGISTRATION"
	reasonPropagating = "PROPAGATING"
)

func (d destination) failures() map[mirrorPartition]map[string]int64 {
	all := map[mirrorPartition]map[string]int64{}
	for f, n := range d.Fetchers.Failures() {
		key := mirrorPartition{f.Mirror, f.ID}
		if all[key] == nil {
			all[key] = map[string]int64{}
		}
		reason := f.Code.Name()
		if f.Code == perr.MirrorRegistrationPropagating {
			reason = reasonPropagating
		}
		all[key][reason] += n
	}
	return all
}

// unfailed adds the KIP's reasons that a partition never met: a counter that appears with its first failure hides
// that failure from every rate.
func (d destination) unfailed(to chan<- prometheus.Metric, name core.MirrorName, t mirror.TopicDescription, failed map[mirrorPartition]map[string]int64) {
	for i := range t.Partitions {
		met := failed[mirrorPartition{name, core.PartitionID{Topic: t.Topic, Index: int32(i)}}]
		for _, reason := range []string{reasonInvalid, reasonPropagating} {
			if _, counted := met[reason]; !counted && d.Fetchers != nil {
				counter(to, failures, 0, string(name), t.Name, number(int32(i)), reason)
			}
		}
	}
}

// mirror asks one mirror; a busy one is left out of this scrape.
func (d destination) mirror(name core.MirrorName) (mirror.Description, bool) {
	ctx, cancel := d.Cluster.Env().WithTimeout(context.Background(), time.Second)
	defer cancel()
	described, err := shell.Call(ctx, d.Cluster.Env(), d.Cluster.ToMirror(name), mirror.Describe{})
	return described.Mirror, err == nil
}
