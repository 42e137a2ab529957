package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// failbackState is a plan whose home is the old source, and what a failback does or says beside it.
type failbackState struct {
	plan
	mirror     describedMirror
	skipped    map[string]string
	conflicts  []string
	sourceOnly []string
	returning  []sourceTopic  // see findReturning
	lost       []string       // returning topics whose deletion the destination does not confirm
	deleted    []string       // returning topics whose deletion it confirms
	setAside   []string       // deleted topics that this run has moved aside
	leftovers  []plannedTopic // the old source's read-only copies of topics that the destination no longer has
	unmatched  []string       // topics of the destination that are in no mirror and match no pattern

	deletedAtSource []string // see dropDeletedAtSource
}

func (f Failback) observe(ctx context.Context) (state failbackState, err error) {
	// The old source goes first. In the other order, a failover between the two reads would look like a topic that
	// neither cluster accepts writes for.
	if state.home, state.away, err = observeSites(ctx, f.Source, f.Destination); err != nil {
		return state, err
	}
	if err := f.findMirrors(ctx, &state); err != nil {
		return state, err
	}
	included := matcher(slices.Concat(state.mirror.IncludePatterns, state.mirror.RetiredPatterns))
	excluded := matcher(state.mirror.ExcludePatterns)
	state.skipped, state.returning = map[string]string{}, f.findReturning(state)
	for _, name := range sorted(state.home.ids) {
		returns := slices.ContainsFunc(state.returning, func(t sourceTopic) bool { return t.TopicName == name })
		switch _, exists := state.away.ids[name]; {
		case returns:
			state.sourceOnly = append(state.sourceOnly, name)
		case exists || !included(name) || excluded(name):
		case mirroring(state.home.held[name].record):
			state.leftovers = append(state.leftovers, planTopic(name, state.home, state.away))
		default:
			state.sourceOnly = append(state.sourceOnly, name)
		}
	}
	for _, name := range sorted(state.away.ids) {
		t := planTopic(name, state.home, state.away)
		if t.away.mirror != f.Mirror {
			t.away.foreign, t.away.record = t.away.foreign || mirroring(t.away.record), nil
		}
		forward, reverse := t.away.record, t.home.record
		// Of two writers, the one that took the topic over last keeps it.
		t.homeLeads = t.homeLeads || t.order() == standing.Conflict && t.home.Holds == standing.HoldsWritable && t.home.TookOver && (forward == nil || reverse.Era > forward.Era)
		started := t.home.mirror == f.ReverseMirror() && mirroring(reverse)
		// A topic that was created again after its takeover is the mirror's, even if no pattern is left to say so.
		known := forward != nil || started || t.home.source.SuccessorMirror == f.Mirror && t.home.source.SuccessorCluster == state.away.cluster
		switch {
		case forward == nil && !started && (!included(name) && !known || excluded(name) || t.away.foreign):
			if t.home.Holds == standing.HoldsNothing && !excluded(name) && !t.away.foreign {
				state.unmatched = append(state.unmatched, name)
			}
			state.noteReplaced(t)
		case t.away.Holds == standing.HoldsInTransit:
			return state, &Error{Code: perr.MirrorTopicBeingStopped, Text: fmt.Sprintf("topic %q is still being taken over: wait until it is STOPPED", name)}
		case mirroring(forward) && (reverse == nil || forward.DesiredMirrorType != Sync):
			// it never left its source, or an operator has since made it ASYNC
		case f.paired() && f.Select != nil && !f.Select(name) && t.away.TookOver && t.away.Holds == standing.HoldsWritable && t.home.id == t.away.id:
			// Only one service listener is open, so the topic that stays would get no writes.
			return state, stateRefusal("mirror %s has a witness and moves as a whole, but the command leaves out topic %q: remove --topics", f.Mirror, name)
		default:
			f.judge(&state, t, started)
		}
	}
	return state, nil
}

// noteReplaced names a topic that the old source keeps read-only, because its successor is left out of the failback.
func (s *failbackState) noteReplaced(t plannedTopic) {
	if t.home.Holds == standing.HoldsHandedOver && t.home.source.SuccessorCluster == s.away.cluster && t.home.id != t.away.id {
		s.skipped[t.name] = fmt.Sprintf("cluster %s has replaced it with a topic that the mirror leaves out, and cluster %s keeps the old one read-only: "+
			"save what you need and delete it there", s.away.cluster, s.home.cluster)
	}
}

// judge adds a topic to the plan, or says why it does not move.
func (f Failback) judge(s *failbackState, t plannedTopic, started bool) {
	forward, reverse, all, rejoins := t.away.record, t.home.record, f.Select == nil, t.step() == FailbackRejoin
	conflict := func(why string) { s.conflicts, s.skipped[t.name] = append(s.conflicts, t.name), why }
	// The destination still knows its own topics after the old source has lost its disks. A pair with a witness moves as a whole.
	writer := s.away.failover()
	own := slices.ContainsFunc(t.away.source.Registrations, func(r sourceRegistration) bool {
		return r.ClusterId == s.home.cluster && r.MirrorName != s.home.name && (!writer.Witness || writer.Mirror != r.MirrorName)
	})
	switch {
	case !all && !f.Select(t.name):
		if !mirroring(forward) {
			s.skipped[t.name] = "it was not selected; name it to fail it back (--topics)"
		}
	case t.home.Holds != standing.HoldsNothing && t.home.id != t.away.id:
		conflict(fmt.Sprintf("clusters %s and %s have different topics of this name, and each may hold the only copy of its records; "+
			"save what you need, delete the topic at one site and run the failback again", s.home.cluster, s.away.cluster))
	case all && forward == nil && reverse == nil && own:
		s.skipped[t.name] = "it belongs to this cluster and was mirrored in the other direction; name it to move it (--topics)"
	case all && rejoins && forward != nil && forward.Verb == "stop":
		s.skipped[t.name] = "it was stopped without a failover or switchover; name it to fail it back (--topics)"
	case t.home.Rival && (all || !rejoins): // a rejoin would erase the only record of that
		conflict(fmt.Sprintf("%s has also taken it over, and may hold acknowledged records that cluster %s lacks: "+
			"compare them with clusterctl audit compare, stop its producers, then name it to fail it back (--topics)", t.home.rival(s.away.cluster), s.away.cluster))
	case rejoins && t.away.Holds == standing.HoldsHandedOver:
		conflict(s.whyHandedOver(t.away.source))
	case all && forward == nil && mirroring(reverse) && !started:
		s.skipped[t.name] = fmt.Sprintf("mirror %s already protects it in the other direction; name it to move it (--topics)", t.home.mirror)
	default:
		s.topics = append(s.topics, t)
	}
}

// findMirrors checks that the two mirrors of a failback connect the two clusters.
func (f Failback) findMirrors(ctx context.Context, state *failbackState) error {
	home, away := state.home, state.away
	home.useMirror(f.ReverseMirror())
	away.useMirror(f.Mirror)
	switch state.mirror = away.patterns(); {
	case away.mirror == nil:
		return &Error{Code: perr.UnknownClusterMirror, Text: fmt.Sprintf("the destination has no mirror %q", f.Mirror)}
	case state.mirror.SourceClusterId != home.cluster:
		return &Error{Code: perr.InvalidRequest, Text: fmt.Sprintf("the source of mirror %s is cluster %s, but cluster %s answers at its address", f.Mirror, state.mirror.SourceClusterId, home.cluster)}
	case home.mirror == nil: // a list leaves out what ACLs hide, and a request by name does not
		_, err := f.Source.Describe(ctx, home.name)
		if refused, ok := errors.AsType[*Error](err); ok && refused.Code == perr.ClusterMirrorAuthorizationFailed {
			return fmt.Errorf("cluster %s responded: %w", home.cluster, err)
		}
	case home.mirror.SourceClusterId != away.cluster:
		return &Error{Code: perr.InvalidRequest, Text: fmt.Sprintf("mirror %s of cluster %s follows cluster %s, not %s: --stop its topics and --delete it there", home.name, home.cluster, home.mirror.SourceClusterId, away.cluster)}
	}
	return nil
}

// restorePatterns makes the mirror pick up new topics again. Topics that the failback skipped stay as they are.
func (f Failback) restorePatterns(ctx context.Context, state failbackState) error {
	if !state.patternsDue() {
		return nil
	}
	if stops := state.obsoleteStops(); len(stops) > 0 {
		if _, err := f.Destination.AlterPatterns(ctx, f.Mirror, PatternChange{Drop: stops}); err != nil {
			return err
		}
	}
	for _, pattern := range state.mirror.RetiredPatterns {
		change := PatternChange{Include: []string{pattern}}
		if slices.Contains(state.mirror.RetiredSyncPatterns, pattern) {
			change.Type = Sync
		}
		// A start would also mirror the old source's copies of topics that were deleted here. Discovery skips them.
		if _, err := f.Destination.AlterPatterns(ctx, f.Mirror, change); err != nil {
			return err
		}
	}
	return nil
}

func (r *failbackRun) result(s failbackState) FailbackResult {
	result := FailbackResult{FailbackNotice: r.told, Partitions: []FailbackPartition{}, Skipped: s.skipped, Conflicts: s.conflicts,
		MovedClients: r.movedClients, Patterns: r.patterns, SourceOnly: r.sourceOnly, Reopened: r.returned, Transactions: r.transactions, UnlistedTransactions: r.unlistedTransactions}
	for _, t := range s.topics {
		if t.step() == FailbackSwitch {
			result.Prepared = append(result.Prepared, t.name)
		}
		for i, p := range cmp.Or(t.home.record, &describedTopic{}).Partitions {
			row := FailbackPartition{
				Topic: t.name, Partition: p.PartitionIndex, CopiedFrom: max(p.RejoinedAt, 0), CopiedTo: p.DestinationOffset,
				QuarantinedFrom: max(p.QuarantinedFrom, 0), QuarantinedTo: max(p.QuarantinedTo, 0),
			}
			if mirroring(t.away.record) && i < len(t.away.record.Partitions) {
				here := t.away.record.Partitions[i]
				row.DestinationQuarantinedFrom, row.DestinationQuarantinedTo = max(here.QuarantinedFrom, 0), max(here.QuarantinedTo, 0)
			}
			result.Partitions = append(result.Partitions, row)
		}
	}
	return result
}
