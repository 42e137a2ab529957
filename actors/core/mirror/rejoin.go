package mirror

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

// History is what both clusters know about a topic that exists at both. It decides whether the local copy may become a
// mirror of the source's, and which part of it is kept. Clusters are matched by id, never by mirror name.
type History struct {
	Cluster core.ClusterID   // this cluster
	Logs    []partition.View // the local leaders, by partition
	Era     core.Era         // under which this cluster last took writes
	// Local and Source are the newest takeovers of the topic here and at the source.
	Local, Source Takeover
	// SourceFollows is the cluster from which the source is mirroring the topic now, if any.
	SourceFollows core.ClusterID
	// SourceSuccessor is the cluster to which the source has handed the topic over, if any.
	SourceSuccessor core.ClusterID
	// Released is set if this cluster released the source's mirror, and so acknowledged writes without it.
	Released bool
	// AcceptSource is the operator's decision to give up whatever the source does not have.
	AcceptSource bool
}

// Takeover records that a cluster stopped mirroring a topic and made it writable. The zero value means never.
type Takeover struct {
	From core.ClusterID
	Verb Verb
	Era  core.Era
	Ends []MirroredEnd // by partition
}

// MirroredEnd is the last leader epoch and the end offset of what was mirrored of a partition.
type MirroredEnd struct {
	Epoch  core.LeaderEpoch
	Offset core.Offset
}

func (t Takeover) end(index int) MirroredEnd {
	if index >= len(t.Ends) {
		return MirroredEnd{Epoch: core.NoEpoch}
	}
	return t.Ends[index]
}

// After orders two takeovers of one topic at one cluster.
func (t Takeover) After(other Takeover) bool {
	if a, b := t.end(0).Epoch, other.end(0).Epoch; a != b {
		return a > b
	}
	return t.Era >= other.Era
}

// sourceTookOver reports whether the source took the topic from this cluster after this cluster last became writable.
func (h *History) sourceTookOver() bool {
	if h.Source.From != h.Cluster {
		return false
	}
	if !newerTakeoverWins {
		return true
	}
	neverTookOver, localIsNewer := h.Local.From == "", false
	for i, log := range h.Logs {
		mirrored, began := h.Source.end(i).Epoch, log.LastTakeover()
		if i < len(h.Local.Ends) {
			began = max(began, h.Local.Ends[i].Epoch+1)
		}
		if began != core.NoEpoch && mirrored >= began {
			return true // it mirrored batches that this cluster wrote after its own takeover
		}
		neverTookOver = neverTookOver && began == core.NoEpoch
		localIsNewer = localIsNewer || h.Local.end(i).Epoch > mirrored
	}
	return neverTookOver || h.Local.From != "" && !localIsNewer && h.Source.Era > h.Era
}

// siblings reports whether both clusters mirrored the topic from the same third cluster.
func (h *History) siblings() bool { return h.Local.From != "" && h.Local.From == h.Source.From }

// sourceWon reports whether an operator moved the writes to the source, and nothing has moved them since. A plain stop
// picks no winner: both clusters stay writable.
func (h *History) sourceWon() bool {
	if h.Source.Verb == VerbStop && stopPicksNoWinner || h.Released {
		return false
	}
	// An ASYNC mirror does not learn eras, so only an era raised here by a forced release is held against it.
	takenBack := h.Era > h.Local.Era && h.Era >= h.Source.Era
	return h.SourceFollows == "" && h.SourceSuccessor == "" && !takenBack
}

// unwritten reports whether no client has written to a partition since this cluster stopped mirroring it.
func (h *History) unwritten(index int) bool {
	return index < len(h.Local.Ends) && h.Logs[index].OnlyStopMarkersFrom(h.Local.Ends[index].Offset)
}

// rejoinPlan is the outcome of comparing the two copies.
type rejoinPlan struct {
	partitions []RejoinRecord
	tails      []string // the divergent ranges, for the operator
	refusal    string
}

const acceptSourceRemedy = "To give up the local records instead, repeat the command with --accept-source; they are moved to quarantine"

// plan limits each local log to the prefix shared with source, and refuses if the rest may hold records of the winner.
func (h *History) plan(name string, source core.ClusterID) (plan rejoinPlan) {
	tookOver, won := h.sourceTookOver(), h.sourceWon()
	contested, related := false, true
	for i, log := range h.Logs {
		theirs, ours := h.Source.end(i), h.Local.end(i)
		shared := MirroredEnd{Epoch: core.NoEpoch, Offset: core.Unknown}
		switch {
		case tookOver:
			shared = theirs
		case h.Local.From == source:
			shared = ours
		case h.siblings():
			shared = MirroredEnd{Epoch: min(ours.Epoch, theirs.Epoch), Offset: min(ours.Offset, theirs.Offset)}
		default:
			related = false
		}
		r := partition.Rejoin{Session: h.session(), Epoch: shared.Epoch, End: shared.Offset, MaxLEO: log.LEO, Force: h.AcceptSource}
		if tookOver && won {
			r.MaxLEO = math.MaxInt64
		}
		plan.partitions = append(plan.partitions, RejoinRecord(r))

		from, to := max(r.Shared(log), log.LogStart), log.LEO
		if h.unwritten(i) {
			to = ours.Offset
		}
		if !related {
			contested = contested || log.LEO > log.LogStart
		} else if from < to {
			plan.tails = append(plan.tails, fmt.Sprintf("partition %d offsets %d to %d", i, from, to-1))
			yields := won && (tookOver || h.siblings() && h.unwritten(i))
			contested = contested || !yields
		}
	}
	switch {
	case h.AcceptSource:
	case !tookOver && h.Local.Verb != VerbStop:
		plan.refusal = fmt.Sprintf("this cluster took over topic %q by a %s, so its copy is the current one: mirror it in the other direction, or use --failback. %s",
			name, h.Local.Verb, acceptSourceRemedy)
	case contested && !related:
		plan.refusal = fmt.Sprintf("topic %q has records here, and cluster %s reports no takeover of it: its mirror was deleted, or this mirror's user lacks DESCRIBE on it. %s",
			name, source, acceptSourceRemedy)
	case contested:
		plan.refusal = fmt.Sprintf("topic %q has records here that cluster %s does not have (%s), and they may have been acknowledged while both clusters were writable: to keep them, mirror in the other direction. %s",
			name, source, plan.listTails(), acceptSourceRemedy)
	}
	return plan
}

// session is above every session of an earlier mirror of the topic, even a deleted one: each stop raises leader epochs.
func (h *History) session() core.MirrorSession {
	const sessionsPerEpoch = 1 << 24
	return (core.MirrorSession(h.Logs[0].Epoch) + 1) * sessionsPerEpoch
}

func (p rejoinPlan) listTails() string {
	const most = 8
	if len(p.tails) > most {
		return fmt.Sprintf("%s and %d more partitions", strings.Join(p.tails[:most], ", "), len(p.tails)-most)
	}
	return strings.Join(p.tails, ", ")
}

// rejoin completes the event that starts a topic over its local copy. It returns a refusal, or else an optional warning.
func (s *State) rejoin(h *History, ev *TopicAdded) (refusal, warning string) {
	offline := slices.IndexFunc(h.Logs, func(v partition.View) bool { return !v.IsLeader })
	switch {
	case h.SourceSuccessor == h.Cluster:
		return fmt.Sprintf("cluster %s handed topic %q over to this cluster and refuses writes to it: mirror it in the other direction, or use --failback", s.source, ev.Name), ""
	case offline >= 0:
		return fmt.Sprintf("partition %d of topic %q has no leader here, so it cannot be compared with the source: retry when it has one", offline, ev.Name), ""
	case len(h.Logs) > int(ev.Count):
		return fmt.Sprintf("topic %q has %d partitions here and %d at the source: add partitions at the source first", ev.Name, len(h.Logs), ev.Count), ""
	}
	plan := h.plan(ev.Name, s.source)
	ev.Rejoins, ev.Session, ev.Era = plan.partitions, h.session(), max(h.Era, h.Source.Era)
	if old := s.topics[ev.Topic]; old != nil {
		// The source still knows this mirror's command numbers and would reject lower ones.
		ev.Generation = old.Generation
	}
	if len(plan.tails) > 0 {
		warning = fmt.Sprintf("topic %q has a divergent tail here, which is moved to quarantine: %s", ev.Name, plan.listTails())
	}
	return plan.refusal, warning
}

// Rejoin returns how a partition is aligned with the source if it held data before this mirror started.
func (f FetchTopic) Rejoin(index int32) partition.Rejoin {
	if int(index) >= len(f.Rejoins) {
		return partition.Rejoin{}
	}
	return partition.Rejoin(f.Rejoins[index])
}
