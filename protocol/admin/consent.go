package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"lockstep/protocol/perr"
)

// newCommandID returns the id that lets a cluster tell a repeated request from the operator's next command.
func (c *Client) newCommandID() int64 {
	if c.over != nil {
		return atomic.AddInt64(&c.commands, 1) // a simulation must be repeatable
	}
	return rand.Int64() | 1
}

// AwaitQuarantine waits until topics that were just started or recovered have been compared with the source, and returns
// the ranges that this moved to quarantine. With an error, it returns those that are known. A topic that diverged
// instead is an *Error. A cluster of release 0.3 or older reports no ranges.
func (c *Client) AwaitQuarantine(ctx context.Context, mirror string, topics []string) ([]Tail, error) {
	cluster, err := c.ClusterID(ctx)
	if err != nil {
		return nil, err
	}
	for {
		described, err := c.Describe(ctx, mirror)
		if err != nil {
			return nil, err
		}
		var tails []Tail
		var diverged []error
		waiting := false
		for _, m := range described {
			for _, t := range m.Topics {
				if !slices.Contains(topics, t.TopicName) {
					continue
				}
				known, aligning := givenUp(cluster, &t)
				tails, waiting = append(tails, known...), waiting || aligning
				if t.Phase == "DIVERGED" {
					diverged = append(diverged, &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf("topic %q is DIVERGED: %s", t.TopicName, text(t.ErrorMessage))})
				}
			}
		}
		if !waiting {
			return tails, errors.Join(diverged...)
		}
		if err := c.pause(ctx, planPoll); err != nil {
			return tails, errors.Join(append(diverged, err)...)
		}
	}
}

// givenUp returns what a topic has moved to quarantine since it was started or recovered, and whether more may follow.
func givenUp(cluster string, t *describedTopic) (tails []Tail, aligning bool) {
	for _, p := range t.Partitions {
		if p.GaveUpFrom < p.GaveUpTo {
			tails = append(tails, Tail{Cluster: cluster, Topic: t.TopicName, Partition: p.PartitionIndex, From: p.GaveUpFrom, To: p.GaveUpTo, Contested: true})
		}
		aligning = aligning || p.Aligning
	}
	return tails, aligning && mirroring(t) && !t.Paused && !slices.Contains([]string{"DIVERGED", "FAILED", "ORPHANED"}, t.Phase)
}

// Quarantined says in one line that the range has been moved to quarantine.
func (t Tail) Quarantined() string {
	return fmt.Sprintf("Moved to quarantine at %s: topic %s partition %d offsets %d to %d", t.Cluster, t.Topic, t.Partition, t.From, t.To-1)
}

// Quarantining says in one line that the range is about to move to quarantine.
func (t Tail) Quarantining() string {
	verdict := "none was acknowledged with acks=all"
	if t.Acknowledged {
		verdict = "they include acknowledged records"
	} else if t.Contested {
		verdict = "they may have been acknowledged"
	}
	return fmt.Sprintf("Quarantining at %s: topic %s partition %d offsets %d to %d; %s", t.Cluster, t.Topic, t.Partition, t.From, t.To-1, verdict)
}
