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
	// ReleasedEarlier is set if that release cannot have followed a switchover, of which this cluster has no record.
	ReleasedEarlier bool
	// OtherSuccessor is set if a third cluster has taken the topic over from this one. It may have acknowledged retries of
	// records that the source lacks.
	OtherSuccessor bool
	// Gated is set if acknowledgements here still wait for the source's mirror.
	Gated bool
	// HandedOver is set if this cluster knows that another has taken the topic over.
	HandedOver bool
	// AcceptSource is the operator's decision to give up whatever the source does not have.
	AcceptSource bool
	// Shown is set if an operator reads the answer and the site can journal it. A list then limits a later AcceptSource.
	Shown bool
	// Command identifies the operator's command over all its requests, or is 0.
	Command int64
	// SharedEnds say, by partition, up to where the operator's command knows that the source has the same records.
	SharedEnds map[int32]core.Offset

	// Listings are what the site's mirrors have shown of the topic.
	Listings []Listing
	// Listing limits AcceptSource, unless it is nil. The mirror sets it.
	Listing *Listing
}

// Takeover records that a cluster stopped mirroring a topic and made it writable. The zero value means never.
type Takeover struct {
	From core.ClusterID
	Verb Verb
	Era  core.Era
	Ends []MirroredEnd // by partition
	// Armed says, by partition, whether the mirror believed that it had every acknowledged record.
	Armed []bool
	// Obeyed is set if the former source confirmed a failover.
	Obeyed bool
	// OwnStarts has the log start of each partition that was taken over before a rejoin had compared it with the source.
	OwnStarts map[int]core.Offset
	// Starts has the present log start of each partition, unless it is 0 or the cluster does not report it.
	Starts map[int]core.Offset
	// DivergedAt has the first offset that the logs did not share, of each partition that was DIVERGED.
	DivergedAt map[int]core.Offset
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

func (t Takeover) armed(index int) bool { return index < len(t.Armed) && t.Armed[index] }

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
		// An empty log shows no epoch. While acks here wait for the source, it has missed nothing, and the eras decide.
		emptied := mirrored == core.NoEpoch && h.Gated
		localIsNewer = localIsNewer || h.Local.end(i).Epoch > mirrored && !emptied
	}
	return neverTookOver || h.Local.From != "" && !localIsNewer && h.Source.Era > h.Era
}

// sourceCopiedAnew reports whether the source has a takeover from this cluster that this cluster has never followed. It
// may have deleted the topic and mirrored it again, so it has no more than that takeover says.
func (h *History) sourceCopiedAnew(index int) bool {
	followed := partition.MovedBetween(max(h.Source.end(index).Epoch, 0), h.Local.end(index).Epoch)
	return h.Source.From == h.Cluster && h.Source.Era > h.Era && !followed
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

// lacksHead reports whether the source has removed the head of a partition, and the local records there may be the only ones.
// The comparison would drop them unseen, so the whole log goes to quarantine.
func (h *History) lacksHead(index int, source core.ClusterID, tookOver bool) bool {
	log, start, copied := h.Logs[index], h.Source.Starts[index], h.Source.end(index).Offset
	switch {
	case start <= log.LogStart:
		return false
	case tookOver:
		// A restored log can have taken other records than the source copied, and no batch is left by which to notice that.
		return !h.Gated && log.LogStart < copied && copied != log.LEO && min(copied, log.LEO) <= start
	default:
		// This cluster took over from a third one, and the source may have followed a former writer that went on removing records.
		return h.Local.Verb != VerbStop && h.Local.From != source
	}
}

// wasRestored reports whether a topic that the source has taken over has gone back to a backup since. A log is shorter than
// the source's copy, or this cluster has forgotten that it waited for the source or yielded to it.
func (h *History) wasRestored() bool {
	gateStayed := h.Source.Verb == VerbFailover && slices.Contains(h.Source.Armed, true) // a stop removes it
	knew := h.Source.Verb == VerbSwitchover || h.Source.Obeyed || gateStayed
	restored := knew && (!h.Released || h.ReleasedEarlier && h.Source.Verb == VerbSwitchover) && forgottenHandoverIsRestore
	for i, log := range h.Logs {
		restored = restored || h.Source.end(i).Offset > log.LEO
	}
	return restored && !h.Gated
}

// Tail is the range [From, To) of a local log that the source does not have.
type Tail struct {
	Partition int32
	From, To  core.Offset
	// Contested is set if the range may hold acknowledged records, and Acknowledged if it is known to.
	Contested, Acknowledged bool
}

// Tails lists what a start would move to quarantine.
func (h *History) Tails(source core.ClusterID) (tails []Tail) {
	for _, t := range h.plan("", source).tails {
		if shared, known := h.SharedEnds[t.Partition]; known {
			if t.From = max(t.From, shared); t.From >= t.To {
				continue
			}
		}
		tails = append(tails, t)
	}
	return tails
}

// tail judges the local records of a partition from an offset on. They can go unasked only if the source won and was
// waited for until then. The source's word is not enough, because a site that was restored from a backup still
// believes that it is armed: the local high watermark decides. A third site always asks, because the high watermark
// that it has heard is behind the former source's last acknowledgements.
func (h *History) tail(index int, from core.Offset) Tail {
	log := h.Logs[index]
	t, committed := Tail{Partition: int32(index), From: from, To: log.LEO}, max(log.HW, log.Coming)
	if h.unwritten(index) {
		// The stop made the whole copy readable, so only the former source knew what was committed.
		t.To, committed = h.Local.end(index).Offset, log.SourceHW
	}
	yields := h.sourceWon() && h.sourceTookOver()
	// A site that has forgotten a failover that it confirmed was restored, and may have been the writer again in between.
	forgot := h.Source.Obeyed && !h.HandedOver && forgottenHandoverIsRestore
	waitedFor := h.Source.armed(index) && h.Gated && !h.OtherSuccessor && !forgot
	t.Contested = !yields || askBeforeCuttingAcked && (committed > from || !waitedFor)
	t.Acknowledged = t.Contested && committed > from
	return t
}

// rejoinPlan is the outcome of comparing the two copies.
type rejoinPlan struct {
	partitions []RejoinRecord
	tails      []Tail
	related    bool // one cluster has a record of where the copies parted
	refusal    string
}

const acceptSourceRemedy = "To give up the local records instead, repeat the command with --accept-source; they are moved to quarantine"

// plan limits each local log to the prefix shared with source, and refuses if the rest may hold acknowledged records.
func (h *History) plan(name string, source core.ClusterID) rejoinPlan {
	tookOver, won, restored := h.sourceTookOver(), h.sourceWon(), h.wasRestored()
	plan := rejoinPlan{related: tookOver || h.Local.From == source || h.siblings()}
	for i, log := range h.Logs {
		theirs, ours := h.Source.end(i), h.Local.end(i)
		shared := MirroredEnd{Epoch: core.NoEpoch, Offset: core.Unknown}
		switch {
		case h.SourceFollows != "" && h.SourceFollows == h.Cluster && copyOfOursIsUnknown:
			// The source is about to take its copy over by force. After a restore, that may lack what it once handed over.
			shared.Offset = 0
		case h.Source.OwnStarts[i] > log.LogStart && askAboutUncopiedHead:
			// The source removed these records as a former writer, and took over before it had copied them again.
			shared.Offset = 0
		case h.lacksHead(i, source, tookOver):
			shared.Offset = 0
		case tookOver && restored:
			// What this log has acknowledged in its current epoch differs from the source's records at those offsets.
			shared = MirroredEnd{Epoch: theirs.Epoch, Offset: min(theirs.Offset, log.EndOfEpoch(log.Epoch-1))}
		case tookOver && h.Gated && theirs.Epoch == core.NoEpoch && h.Source.armed(i):
			// The source's copy was empty, so it shows no epoch. All that this site acknowledged below its end had been deleted.
			shared = MirroredEnd{Epoch: log.Epoch, Offset: theirs.Offset}
		case tookOver:
			shared = theirs
		case h.Local.From == source && !h.sourceCopiedAnew(i):
			shared = ours
		case h.Local.From == source, h.siblings():
			shared = MirroredEnd{Epoch: min(ours.Epoch, theirs.Epoch), Offset: min(ours.Offset, theirs.Offset)}
		}
		// This log may have filled those offsets again, and after compaction no checksum would show that.
		if at, diverged := h.Source.DivergedAt[i]; diverged && tookOver && !h.Gated {
			if shared.Offset = min(shared.Offset, at); log.LogStart < at && at <= h.Source.Starts[i] {
				shared.Offset = 0 // the logs may part earlier, where the source has no record left to compare
			}
		}
		r := partition.Rejoin{Session: h.session(), Epoch: shared.Epoch, End: shared.Offset, MaxLEO: log.LEO, Force: h.AcceptSource, Listed: h.Listing != nil}
		if tookOver && won && (h.Gated || !askBeforeCuttingAcked) {
			r.MaxLEO = math.MaxInt64 // behind the gate, no late write is acknowledged
		}
		plan.partitions = append(plan.partitions, RejoinRecord(r))

		tail := Tail{Partition: int32(i), From: log.LogStart, To: log.LEO, Contested: true}
		if plan.related {
			tail = h.tail(i, max(r.Shared(log), log.LogStart))
		}
		if tail.From < tail.To {
			plan.tails = append(plan.tails, tail)
		}
	}
	switch contested := slices.ContainsFunc(plan.tails, func(t Tail) bool { return t.Contested }); {
	case h.exceedsListing(plan.tails):
		plan.refusal = fmt.Sprintf("topic %q has more records at stake than the last list showed (now %s), and %s. "+
			"If producers still write here, stop them first. %s", name, plan.listTails(), plan.verdict(), acceptSourceRemedy)
	case h.AcceptSource:
	case !tookOver && h.Local.Verb != VerbStop:
		plan.refusal = fmt.Sprintf("this cluster took over topic %q by a %s, so its copy is the current one: mirror it in the other direction, or use --failback. %s%s",
			name, h.Local.Verb, acceptSourceRemedy, plan.suffix())
	case contested && !plan.related:
		plan.refusal = fmt.Sprintf("topic %q has records here (%s), and cluster %s reports no takeover of it: it has the topic from a third cluster, an older release deleted its mirror, or this mirror's user lacks DESCRIBE on it. %s",
			name, plan.listTails(), source, acceptSourceRemedy)
	case contested && !tookOver && h.siblings() && !slices.ContainsFunc(plan.tails, func(t Tail) bool { return !h.unwritten(int(t.Partition)) }):
		plan.refusal = fmt.Sprintf("topic %q has records here that came from cluster %s, beyond what cluster %s copied from there (%s), and %s. "+
			"To go on, repeat the command with --accept-source: they are moved to quarantine, and copied again if cluster %[3]s wrote them itself, as after a failback",
			name, h.Local.From, source, plan.listTails(), plan.verdict())
	case contested:
		when := "while both clusters were writable"
		if won {
			when = "although that cluster had not copied them"
		}
		plan.refusal = fmt.Sprintf("topic %q has records here that cluster %s does not have (%s), and %s %s: to keep them, mirror in the other direction. %s",
			name, source, plan.listTails(), plan.verdict(), when, acceptSourceRemedy)
	}
	return plan
}

const sessionsPerEpoch = 1 << 24

// session is above every session of an earlier mirror of the topic, even a deleted one: each stop raises leader epochs.
func (h *History) session() core.MirrorSession { return sessionAbove(h.Logs[0].Epoch) }

func sessionAbove(epoch core.LeaderEpoch) core.MirrorSession {
	return (core.MirrorSession(epoch) + 1) * sessionsPerEpoch
}

// Replaced reports whether the log of v has given up the record that it had at an offset in an earlier leader epoch. Two
// sites that take over from one source choose the same epochs, so the record that is there now can have the same one.
func Replaced(v partition.View, offset core.Offset, epoch core.LeaderEpoch) bool {
	mark := v.Rejoined
	before := epoch < mark.NextEpoch || mark.Session >= sessionAbove(epoch) // older marks have only the session
	return epoch < v.Epoch && before && mark.TailFrom <= offset && offset < mark.TailTo
}

// Rejoined reports whether the topic was writable in this cluster before the mirror started it.
func (d TopicDescription) Rejoined() bool { return d.Session >= sessionsPerEpoch }

// AwaitsRejoin reports whether the log of v has not been compared with the source's since the mirror started the topic.
func (d TopicDescription) AwaitsRejoin(v partition.View) bool {
	return v.Rejoined.Session/sessionsPerEpoch < d.Session/sessionsPerEpoch
}

// PartitionAwaitsRejoin is false for a partition that was added after the start, which has nothing to compare.
func (d TopicDescription) PartitionAwaitsRejoin(index int32, v partition.View) bool {
	return index < d.Rejoins && d.AwaitsRejoin(v)
}

// listTails names every partition, because consent covers only what was shown.
func (p rejoinPlan) listTails() string {
	var list []string
	for _, t := range p.tails {
		list = append(list, fmt.Sprintf("partition %d offsets %d to %d", t.Partition, t.From, t.To-1))
	}
	return strings.Join(list, ", ")
}

// suffix lists the tails at the end of a sentence, if there are any.
func (p rejoinPlan) suffix() string {
	if len(p.tails) == 0 {
		return ""
	}
	return " (" + p.listTails() + ")"
}

func (p rejoinPlan) verdict() string {
	switch {
	case slices.ContainsFunc(p.tails, func(t Tail) bool { return t.Acknowledged }):
		return "they include records that were acknowledged"
	case slices.ContainsFunc(p.tails, func(t Tail) bool { return t.Contested }):
		return "they may have been acknowledged"
	}
	return "none of them was acknowledged with acks=all"
}

// cannotRejoin returns why no consent would let the topic start over its local copy, or "".
func (s *State) cannotRejoin(h *History, ev TopicAdded) string {
	offline := slices.IndexFunc(h.Logs, func(v partition.View) bool { return !v.IsLeader })
	switch {
	case h.SourceSuccessor == h.Cluster:
		return fmt.Sprintf("cluster %s handed topic %q over to this cluster and refuses writes to it: mirror it in the other direction, or use --failback", s.source, ev.Name)
	case offline >= 0:
		return fmt.Sprintf("partition %d of topic %q has no leader here, so it cannot be compared with the source: "+
			"start its brokers, or if every replica is LOSSY, run clusterctl partitions accept-loss", offline, ev.Name)
	case len(h.Logs) > int(ev.Count):
		return fmt.Sprintf("topic %q has %d partitions here and %d at the source: add partitions at the source, cluster %s, first", ev.Name, len(h.Logs), ev.Count, s.source)
	}
	return ""
}

// rejoin completes the event that starts a topic over its local copy. It returns a refusal, or else an optional warning.
func (s *State) rejoin(h *History, ev *TopicAdded) (refusal, warning string) {
	plan := h.plan(ev.Name, s.source)
	ev.Rejoins, ev.Session, ev.Era = plan.partitions, h.session(), max(h.Era, h.Source.Era)
	if old := s.topics[ev.Topic]; old != nil {
		// The source still knows this mirror's command numbers and would reject lower ones.
		ev.Generation = old.Generation
	}
	if len(plan.tails) > 0 && plan.related {
		warning = fmt.Sprintf("topic %q has a divergent tail here, whose records are moved to quarantine (%s); %s", ev.Name, plan.listTails(), plan.verdict())
	}
	return plan.refusal, warning
}
