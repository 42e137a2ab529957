package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

// An operator who names a restored writer with --writer has chosen to continue from its backup.

// rollback is what a run remembers of a writer that has lost admin changes.
type rollback struct {
	foundAt  time.Time
	released bool
}

// takeoverPatience is the number of failover timeouts after which a standby is not expected to take over any more.
const takeoverPatience = 3

// settleLostChanges handles a restored writer that has every record, but older settings or offsets than its standby. It
// serves no client until the standby takes over or an operator's release lets it continue (V21).
func (r *pairRun) settleLostChanges(ctx context.Context, p plan) (waits bool, _ error) {
	if p.home.Failover == nil || !p.home.Failover.LostChanges {
		r.rollback = rollback{}
		return false, nil
	}
	if r.outlived != nil { // the witness allows no release while the standby writes that topic
		return true, r.outlived
	}
	if r.rollback.foundAt.IsZero() {
		r.rollback.foundAt = r.Now()
	}
	writer := p.home.failover()
	found := fmt.Sprintf("cluster %s was restored from a backup, and lacks settings or offsets that cluster %s has", p.home.cluster, p.away.cluster)
	r.wait(found)
	switch overdue := r.Now().Sub(r.rollback.foundAt) > takeoverPatience*time.Duration(writer.TimeoutMs)*time.Millisecond; {
	case r.rollback.released:
	case r.Writer == p.home.cluster:
		release, err := p.home.client.Release(ctx, p.away.name, nil, ReleaseOptions{})
		err = errors.Join(err, topicErrors(release.Topics))
		r.rollback.released = err == nil
		return true, r.did(err, "Cluster %s continues from its backup, with the settings and offsets of that time", p.home.cluster)
	case overdue || strings.Contains(writer.Reason, SuspendedReason):
		return true, &WriterNeeded{fmt.Sprintf("%s. To keep them, run --failover --mirror %s at cluster %s. To continue from the backup, repeat the command with --writer %s",
			found, wire.ShellQuote(p.away.name), p.away.cluster, wire.ShellQuote(p.home.cluster))}
	}
	return true, nil
}

// lostPartitions returns the topics that have more partitions at the standby than at the chosen writer, and lists the
// records in those. The standby cannot compare them until the writer has the partitions again.
func (r *pairRun) lostPartitions(p plan) (list tailList, topics []plannedTopic) {
	for _, t := range p.topics {
		count := p.home.counts[t.name]
		if r.Writer != p.home.cluster || t.home.Holds != standing.HoldsWritable || t.home.id != t.away.id || !mirroring(t.away.record) || count >= len(t.away.record.Partitions) {
			continue
		}
		var tails []Tail
		for _, copied := range t.away.record.Partitions[count:] {
			if copied.DestinationOffset > copied.LogStart {
				tails = append(tails, Tail{Cluster: p.away.cluster, Topic: t.name, Partition: copied.PartitionIndex, From: copied.LogStart, To: copied.DestinationOffset, Contested: true})
			}
		}
		list.add(&r.mover, p, t, tails)
		topics = append(topics, t)
	}
	return list, topics
}
