package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

// A chosen writer may have to take its copies over by force. What that gives up is listed first.

// refuseKeptCopies refuses before away takes a topic over that home could not copy back. Both sites would serve clients
// until the operator had freed it.
func (p plan) refuseKeptCopies(conflicts []plannedTopic) error {
	for _, m := range p.home.Mirrors {
		for _, kept := range m.DeletedTopics {
			needed := func(t plannedTopic) bool { return t.home.Holds == standing.HoldsNothing && t.away.id == kept.TopicId }
			if m.SourceClusterId != p.away.cluster && slices.ContainsFunc(conflicts, needed) && keptCopyIsFreedFirst {
				return stateRefusal("topic %q was deleted at the source of mirror %s, which keeps a copy at cluster %s: "+
					"run --stop --wait --mirror %[2]s --topics %[4]s at cluster %[3]s first, or --prune to give up its records",
					kept.SourceName, wire.ShellQuote(m.MirrorName), p.home.cluster, wire.ShellQuote(kept.TopicName))
			}
		}
	}
	return nil
}

// listDivergedCopies lists the records that only away has, if both sites are copies.
func (r *pairRun) listDivergedCopies(p plan, conflicts []plannedTopic) *tailList {
	asked := &tailList{}
	for _, t := range conflicts {
		if t.home.Holds != standing.HoldsCopy || t.away.Holds != standing.HoldsCopy {
			continue
		}
		var tails []Tail
		ends := map[int32]int64{}
		for _, ours := range t.home.record.Partitions {
			ends[ours.PartitionIndex] = ours.DestinationOffset
		}
		for _, copied := range t.away.record.Partitions {
			from := int64(-1)
			if t.away.record.Phase == phaseDiverged && copied.DivergedAt >= 0 {
				from = copied.DivergedAt
			} else if end, has := ends[copied.PartitionIndex]; has && t.home.id == t.away.id {
				from = end // a shorter copy shows no divergence
			}
			if 0 <= from && from < copied.DestinationOffset {
				tails = append(tails, Tail{Cluster: p.away.cluster, Topic: t.name, Partition: copied.PartitionIndex, From: from, To: copied.DestinationOffset, Contested: true})
			}
		}
		if len(tails) == 0 && t.away.record.Phase != phaseDiverged {
			continue
		}
		r.consent(plan{topics: []plannedTopic{t}}, r.AcceptSource && !r.consented)
		asked.add(&r.mover, p, t, tails)
	}
	return asked
}

// askBeforeTakeover lists what away would give up once home has taken its conflicting copies over, while nothing has changed yet.
// Its copies and its own logs are in one list, because one --accept-source covers both.
func (r *pairRun) askBeforeTakeover(ctx context.Context, p plan, conflicts []plannedTopic) (acted bool, _ error) {
	asked := r.listDivergedCopies(p, conflicts)
	previewed, acted, err := r.listOwnLogs(ctx, p, conflicts, asked)
	if acted || err != nil {
		return acted, err
	}
	if err := asked.refusal(); err != nil {
		return false, err
	}
	r.givenUp, r.previewed = append(r.givenUp, asked.contested...), r.previewed || previewed
	return false, nil
}

// listOwnLogs adds the tails of the conflicting topics that away has written. It may first have to set up a mirror.
func (r *pairRun) listOwnLogs(ctx context.Context, p plan, conflicts []plannedTopic, asked *tailList) (listed, acted bool, _ error) {
	topics := slices.DeleteFunc(slices.Clone(conflicts), func(t plannedTopic) bool {
		ownLog := t.away.Holds == standing.HoldsWritable || t.away.Holds == standing.HoldsHandedOver
		return t.home.Holds != standing.HoldsCopy || !ownLog || t.home.id != t.away.id
	})
	if len(topics) == 0 {
		return false, false, nil
	}
	if changed, err := r.configure(ctx, p, FailbackProtect); changed || err != nil {
		return false, true, err
	}
	r.consent(p, r.AcceptSource && !r.consented)
	// Away knows of no takeover yet, so it would list its whole log. Home knows where the logs part.
	whole, grown, err := r.findTails(ctx, p, FailbackProtect, topics, sharedEnds(topics))
	if err != nil {
		return false, false, err
	}
	asked.grown = grown
	for _, t := range topics {
		var tails []Tail
		for _, tail := range whole[t.name] {
			if copied := t.home.record.Partitions; int(tail.Partition) < len(copied) {
				tail.From = max(tail.From, provenShared(copied[tail.Partition], tail.To))
			}
			if tail.From < tail.To {
				tails = append(tails, tail)
			}
		}
		asked.add(&r.mover, p, t, tails)
	}
	return true, false, nil
}

type sharedEnd = messages.AddTopicsToMirrorRequestSharedEnd

// sharedEnds lets away remember the list as it is shown, because home may find an earlier divergence before the operator accepts it.
// It has the partitions for which provenShared does not depend on away's log.
func sharedEnds(topics []plannedTopic) (ends []sharedEnd) {
	for _, t := range topics {
		for _, copied := range t.home.record.Partitions {
			if end := provenShared(copied, math.MaxInt64); end > 0 && end == provenShared(copied, 1) {
				ends = append(ends, sharedEnd{TopicName: t.name, Partition: copied.PartitionIndex, Offset: end})
			}
		}
	}
	return ends
}

// provenShared returns the end of the records that a copy is known to share with a source whose log ends at sourceEnd.
// Below its log start, the copy has no record left by which to tell where the logs part.
func provenShared(copied describedPartition, sourceEnd int64) int64 {
	switch {
	case copied.DivergedAt > copied.LogStart:
		return copied.DivergedAt
	case copied.DivergedAt >= 0, sourceEnd < copied.DestinationOffset && sourceEnd <= copied.LogStart:
		return 0
	}
	return copied.DestinationOffset
}

// listedBeforeTakeover reports whether the operator has accepted all that a DIVERGED copy would give up. A restored site
// that reuses leader epochs finds its tail only after it has started to follow.
func (r *pairRun) listedBeforeTakeover(t plannedTopic) bool {
	if t.away.record == nil || t.away.record.Phase != phaseDiverged {
		return false
	}
	parted := slices.DeleteFunc(slices.Clone(t.away.record.Partitions), func(p describedPartition) bool { return p.DivergedAt < 0 })
	return len(parted) > 0 && !slices.ContainsFunc(parted, func(p describedPartition) bool {
		return !slices.ContainsFunc(r.givenUp, func(tail Tail) bool {
			return tail.Topic == t.name && tail.Partition == p.PartitionIndex && tail.From <= p.DivergedAt && p.DivergedAt <= p.DestinationOffset && p.DestinationOffset <= tail.To
		})
	})
}

// takeFromRestoredSource lets the chosen writer take the SYNC topics that a restored site refuses to switch over. That site
// acknowledges nothing without the copy, and no automatic failover comes while both sites write.
func (r *pairRun) takeFromRestoredSource(ctx context.Context, p plan, topics []plannedTopic) (took bool, _ error) {
	refused := func(t plannedTopic) bool {
		return r.Writer == p.home.cluster && inSync(t.home.record) && t.away.Gated && strings.Contains(text(t.home.record.ErrorMessage), standing.RestoredSource)
	}
	err := byMirror(topics, FailbackSwitch, refused, func(mirror string, names []string) error {
		took = true
		return r.takeOver(ctx, p.home, mirror, names)
	})
	return took, err
}

// closeUngated stops away from acknowledging the records of topics that home is about to take over, and that do not wait
// for home. If away refuses, as an older release does, it stops only when it begins to follow.
func (r *pairRun) closeUngated(ctx context.Context, p plan, conflicts []plannedTopic) error {
	req := &messages.SupersedeMirrorTopicsRequest{ClusterId: p.home.cluster, MirrorName: p.home.name, Mode: modeFailover, ByOperator: true}
	for _, t := range conflicts {
		ungated := t.away.Holds == standing.HoldsWritable && !t.away.Gated && t.away.id == t.home.id
		if ungated && t.home.Holds == standing.HoldsCopy && t.home.mirror == p.home.name {
			req.Topics = append(req.Topics, messages.SupersedeMirrorTopicsRequestTopicState{TopicId: t.away.id, TopicName: t.name, Era: t.home.record.Era + 1})
		}
	}
	if len(req.Topics) == 0 || !r.Witness || !loserStopsBeforeTakeover {
		return nil
	}
	res, err := ask[*messages.SupersedeMirrorTopicsResponse](ctx, p.away.client, req)
	if err != nil {
		return err
	}
	code, why := res.ErrorCode, res.ErrorMessage
	for _, t := range res.Topics {
		code, why = cmp.Or(code, t.ErrorCode), cmp.Or(why, t.ErrorMessage)
	}
	if err = refusal(code, why); permanent(err) {
		r.changedOnce(fmt.Sprintf("Warning: cluster %s accepts writes until it follows, so keep the producers away from it: %v", p.away.cluster, err))
		return nil
	}
	return r.did(err, "Closed %d topic(s) for writes at cluster %s", len(req.Topics), p.away.cluster)
}

func (r *pairRun) takeOver(ctx context.Context, at *siteState, mirror string, names []string) error {
	results, err := at.client.ForceTopics(ctx, mirror, names, nil, Failover)
	return r.did(errors.Join(err, topicErrors(results, perr.MirrorTopicBeingStopped)), "Took %d topic(s) over at cluster %s", len(names), at.cluster)
}
