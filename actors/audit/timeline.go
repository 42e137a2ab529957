package audit

import (
	"context"
	"fmt"
	"math"
	"slices"

	"lockstep/actors/core"
)

// Timeline is what one site knows about the protection of one topic.
type Timeline struct {
	Topic
	CreatedMs int64      `json:"createdMs"` // 0 if unknown
	EndMs     int64      `json:"endMs"`
	Deleted   bool       `json:"deleted"`
	Intervals []Interval `json:"intervals"`
	Exposed   []Exposure `json:"exposed"`
	Demotions []Record   `json:"demotions"` // commands here that make a source stop waiting

	LostCopies []LostCopy `json:"lostCopies,omitempty"`
}

// Exposure counts offsets that were acknowledged without protection from FromMs to ToMs, inclusive.
type Exposure struct {
	FromMs  int64       `json:"fromMs"`
	ToMs    int64       `json:"toMs"`
	Offsets core.Offset `json:"offsets"`
}

const forever = math.MaxInt64

// copySlackMs is how much earlier than the others a node may stop before its directory counts as an old copy.
const copySlackMs = 60_000

func (v *view) coverage(ctx context.Context, q Query, e *Evidence) error {
	history, err := v.readHistory()
	if err != nil {
		return err
	}
	elsewhere, err := v.writtenElsewhere()
	if err != nil {
		return err
	}
	decisions := map[string][]Record{}
	var lostMs int64
	for _, r := range history {
		if r.Action == VolumeLost {
			lostMs = r.TimeMs
		}
		for _, t := range r.Topics {
			decisions[t.ID] = append(decisions[t.ID], r)
		}
	}
	if len(v.missing) > 0 {
		lostMs = forever
	}
	for _, endMs := range v.olderCopies {
		if endMs+copySlackMs < v.endMs {
			lostMs = forever
		}
	}
	heard := map[core.MirrorKey]int64{}
	if v.heard != nil {
		heard = v.heard()
	}
	e.Topics = v.selectTopics(q, history)
	for _, t := range e.Topics {
		b := timelineBuilder{Topic: t, EndMs: v.endMs, site: v.site, decisions: decisions[t.ID],
			damaged: len(v.damage) > 0, lostMs: lostMs, heard: heard}
		partitions := v.partitions[t.ID]
		all, err := v.exportTopic(ctx, KindCoverage, t, nil)
		if err != nil {
			return err
		}
		for _, c := range all.Contacts {
			heard[c.Mirror] = max(heard[c.Mirror], c.TimeMs)
		}
		count := int32(len(partitions))
		for index := range all.Ledgers {
			if partitions == nil { // the topic was deleted
				count = max(count, index+1)
			}
		}
		for i := range count {
			ranges := all.Ledgers[i]
			epoch := core.LeaderEpoch(math.MaxInt32)
			if partitions != nil {
				epoch = partitions[i].LeaderEpoch
			}
			for _, r := range ranges {
				if slices.ContainsFunc(r.Replicas, func(id core.ReplicaID) bool { return v.node(id) == nil }) && missingNodeIsUnknown { // a forgotten volume
					b.lostMs = max(b.lostMs, r.LastMs+1)
				}
			}
			b.addPartition(i, ranges, epoch)
		}
		e.Timelines = append(e.Timelines, b.finish(elsewhere[t.ID]))
	}
	return nil
}

type timelineBuilder struct {
	Timeline
	site      core.ClusterID
	decisions []Record
	damaged   bool
	lostMs    int64 // ledgers from before it may be gone
	heard     map[core.MirrorKey]int64

	contactsMs []int64
	heardMs    int64
	layers     []layer
	activeMs   []int64 // when the ledgers were written
	bornMs     int64   // the first entry of a partition that was empty then
	incomplete bool    // some partition's ledger begins later than the partition
}

func (b *timelineBuilder) add(rank int, in Interval) {
	in.Site = b.site
	b.layers = append(b.layers, layer{in, rank})
}

func noEvidence(from, to int64, reason string) Interval {
	return Interval{FromMs: from, ToMs: to, State: Unknown, Cause: "NO_EVIDENCE", Reason: reason}
}

// addPartition relies on one rule of the ledger: a leader's terms are on disk before it acknowledges under them. So
// they hold until the next range, unless a leader in between has lost its ledger.
func (b *timelineBuilder) addPartition(index int32, ranges []Range, epoch core.LeaderEpoch) {
	for _, r := range ranges {
		for _, w := range r.Weak {
			b.add(rankWeak, Interval{FromMs: w.FirstMs, ToMs: w.LastMs + weakTallyMs, State: Unprotected, Cause: causeWeak,
				Reason: fmt.Sprintf("Client %q used acks=%d. Records with acks=all stayed protected.", w.Client, w.Acks)})
			b.Exposed = append(b.Exposed, Exposure{w.FirstMs, w.LastMs, w.To - w.From})
		}
	}
	ranges = slices.DeleteFunc(ranges, func(r Range) bool { return !r.hasTerms() })
	b.noteContacts(ranges)
	b.addLostCopies(ranges)
	b.addIdleTakeovers(ranges)
	unknown := noEvidence(0, forever, fmt.Sprintf("%s has no ledger of partition %d for this time.", b.site, index))
	if len(ranges) > 0 {
		unknown.ToMs = ranges[0].FirstMs
	}
	unknown.FromMs = b.addedMs(index)
	if len(ranges) == 0 || !ranges[0].Opens || ranges[0].From > 0 || ranges[0].Epoch > 0 {
		// Without the start of the topic's history, the site may have been a mirror then.
		unknown.Indirect, b.incomplete = b.latest(forever, topicCreated).TimeMs == 0, b.incomplete || unknown.FromMs == 0
		b.add(rankUnknown, unknown)
	} else if b.bornMs == 0 || ranges[0].FirstMs < b.bornMs {
		b.bornMs = ranges[0].FirstMs
	}
	for i, r := range ranges {
		in, doubtful := b.intervalOf(r), b.lostMs > r.LastMs && epoch > r.Epoch
		if i+1 < len(ranges) {
			in.ToMs, doubtful = ranges[i+1].FirstMs, b.missesLedger(r, ranges[i+1])
		}
		b.add(rankOf(in), in)
		if doubtful {
			b.add(rankUnknown, noEvidence(r.LastMs, in.ToMs, unknown.Reason))
		}
		if b.outlastsCopy(r, in.ToMs) {
			b.add(rankUnknown, noEvidence(r.copyEndMs, in.ToMs, fmt.Sprintf("The directory of the leader of partition %d ends before this time.", index)))
		}
		if in.State == Unprotected && r.To > r.From {
			in.ToMs = r.LastMs + 1
			b.add(rankExposed, in)
			b.Exposed = append(b.Exposed, Exposure{r.FirstMs, r.LastMs, r.To - r.From})
		}
		b.activeMs = append(b.activeMs, r.LastMs+1)
	}
}

// addedMs returns a time before which a partition did not exist here, or 0 if it may be as old as its topic.
func (b *timelineBuilder) addedMs(index int32) (ms int64) {
	for _, d := range b.decisions {
		if d.Action == topicDeleted {
			break // a mirror can bring the topic back, and the partition may have existed before
		}
		if d.FirstPartition > 0 && d.FirstPartition <= index {
			ms = d.TimeMs
		}
	}
	return ms
}

// addIdleTakeovers covers the time from a takeover to a partition's next terms. An idle partition writes none until it is
// used or gated, and its earlier ones no longer hold.
func (b *timelineBuilder) addIdleTakeovers(ranges []Range) {
	untilMs := int64(forever)
	for _, d := range slices.Backward(b.decisions) {
		if d.Action != topicStopped || d.TimeMs < b.lostMs || !takeoverEndsTerms {
			continue
		}
		beganMs := b.latest(d.TimeMs, topicStopping, failingOver, switchedOver).TimeMs
		in := Interval{FromMs: d.TimeMs, ToMs: untilMs, State: Unprotected}
		if i := slices.IndexFunc(ranges, func(r Range) bool { return r.FirstMs >= beganMs }); i >= 0 {
			in.ToMs = min(in.ToMs, ranges[i].FirstMs)
		}
		if in.ToMs > in.FromMs {
			b.explain(&in, modeLocal)
			b.add(rankUnprotected, in)
		}
		untilMs = beganMs
	}
}

// outlastsCopy reports whether r's leader may have changed its terms between the end of its directory and toMs.
func (b *timelineBuilder) outlastsCopy(r Range, toMs int64) bool {
	if r.copyEndMs == 0 || !olderCopyIsUnknown {
		return false
	}
	return min(toMs, b.EndMs) > r.copyEndMs+copySlackMs || toMs > r.copyEndMs && b.latest(toMs, mirrorReleased, topicUnregistered).TimeMs > r.FirstMs
}

// missesLedger reports whether some leader's entries may be missing between two ranges. Skipped offsets alone are
// normal after a crash, and skipped epochs after quick elections. A time as a mirror skips both.
func (b *timelineBuilder) missesLedger(r, next Range) bool {
	between := func(actions ...string) bool { return b.latest(next.FirstMs, actions...).TimeMs > r.LastMs }
	skipsEpochs, skipsEvents := next.Epoch > r.Epoch+1, next.From > r.To || between(mirrorReleased, topicUnregistered)
	switch {
	case next.Epoch == r.Epoch:
		return false
	case !next.Opens:
		return true
	case b.lostMs > r.LastMs:
		return skipsEpochs || skipsEvents
	default:
		return skipsEpochs && skipsEvents && !between(topicAdded)
	}
}

// latest returns the newest decision up to a time that has one of the actions, or the zero Record.
func (b *timelineBuilder) latest(ms int64, actions ...string) Record {
	for _, r := range slices.Backward(b.decisions) {
		if r.TimeMs <= ms && slices.Contains(actions, r.Action) {
			return r
		}
	}
	return Record{}
}

func (b *timelineBuilder) intervalOf(r Range) Interval {
	in := Interval{FromMs: r.FirstMs, ToMs: forever, State: r.protection()}
	switch {
	case in.State == Unprotected:
		b.explain(&in, r.Mode)
	case b.damaged:
		in = noEvidence(in.FromMs, in.ToMs, fmt.Sprintf("A journal of %s is damaged.", b.site))
	case in.State == Unproven:
		in.Cause, in.Reason = "UNPROVEN_MIRROR", "Acks waited for a plain peer, or a site ran with --durability os."
	default:
		in.Cause, in.Reason = modeSync, reasonProtected
	}
	return in
}

// explain names the decision that left the topic unprotected.
func (b *timelineBuilder) explain(in *Interval, mode string) {
	d := b.latest(in.FromMs, topicCreated, mirrorReleased, topicUnregistered, topicStopping, failingOver, switchedOver)
	in.Principal = d.Principal
	switch d.Action {
	case topicCreated:
		in.Cause, in.Reason = "NOT_SYNC", "The topic had no SYNC mirror yet."
	case mirrorReleased:
		in.Cause, in.Reason = modeReleased, fmt.Sprintf("Mirror %s was released at %s.%s", d.Mirror, b.site, d.automaticReason())
	case topicUnregistered:
		in.Cause, in.Reason = causeDemoted, fmt.Sprintf("Mirror %s was demoted, paused or stopped at its destination.", d.Mirror)
	case topicStopping:
		in.Cause, in.Reason = "STOPPED", fmt.Sprintf("Mirror %s was stopped, which made the copy at %s writable.", d.Mirror, b.site)
	case failingOver:
		in.Cause, in.Reason = "FAILOVER", fmt.Sprintf("%s took over by failover and had no SYNC mirror.%s", b.site, d.automaticReason())
	case switchedOver:
		in.Cause, in.Reason = causeSwitchover, fmt.Sprintf("%s took over by switchover and had no SYNC mirror.", b.site)
		in.Principal = b.latest(in.FromMs, switchoverIssued).Principal
	default:
		in.Cause, in.Reason, in.Principal = "NOT_SYNC", "The topic had no SYNC mirror.", string(Unknown)
		if mode == modeReleased {
			in.Cause, in.Reason = modeReleased, fmt.Sprintf("Its mirror was released at %s.", b.site)
		}
	}
}

// addRoles covers the periods in which the site did not take the writes, and its last terms meant nothing.
func (b *timelineBuilder) addRoles(elsewhereNow bool) {
	var role *Interval
	set := func(ms int64, next *Interval) {
		if role != nil {
			role.ToMs = ms
			b.add(rankNotWriter, *role)
		}
		if role = next; role != nil {
			role.FromMs, role.Indirect = ms, true
		}
	}
	away := Interval{State: Unknown, Cause: "ELSEWHERE", Reason: fmt.Sprintf("%s did not take the writes. Audit the other site too.", b.site)}
	// If the history does not say when the site stopped writing, it can have been right after its last commit.
	known := false
	assumeAway := func(before int64) {
		if !known {
			set(slices.Max(append(slices.DeleteFunc(slices.Clone(b.activeMs), func(ms int64) bool { return ms > before }), 0)), new(away))
		}
	}
	for _, d := range b.decisions {
		switch d.Action {
		case topicCreated, topicStopped, successionEnded:
			if d.Action != topicCreated {
				assumeAway(d.TimeMs)
			}
			if d.Action == topicStopped || role != nil && role.Cause == away.Cause {
				set(d.TimeMs, nil)
			}
		case topicSuperseded, topicDeleted:
			set(d.TimeMs, new(away))
		case topicPromoted:
			assumeAway(d.TimeMs)
			set(d.TimeMs, &Interval{State: Unproven, Cause: "DESTINATION_ONLY",
				Reason: fmt.Sprintf("%s saw mirror %s as SYNC, but no journal of the source that was given reaches this time.", b.site, d.Mirror)})
		case topicAdded, topicUnclaimed:
			assumeAway(d.TimeMs)
			set(d.TimeMs, &Interval{State: Unprotected, Cause: "NOT_SYNC", Principal: d.Principal, Reason: fmt.Sprintf("Mirror %s at %s was not SYNC.", d.Mirror, b.site)})
		case topicStopping, failingOver, switchedOver:
			assumeAway(d.TimeMs)
			set(d.TimeMs, &Interval{State: Unprotected})
			role.Indirect = false // the site is the writer from its decision on
			b.explain(role, modeLocal)
		default:
			continue
		}
		known = true
	}
	if elsewhereNow {
		assumeAway(forever)
	}
	set(forever, nil)
}

func (b *timelineBuilder) finish(elsewhereNow bool) Timeline {
	b.addRoles(elsewhereNow)
	if len(b.activeMs) > 0 { // otherwise there is no protected time to doubt
		b.addUnconfirmed()
	}
	if i := slices.IndexFunc(b.decisions, func(d Record) bool { return d.Action == topicCreated }); i >= 0 {
		b.CreatedMs = b.decisions[i].TimeMs
	}
	if !b.incomplete && b.bornMs != 0 {
		b.CreatedMs = b.bornMs
	}
	b.EndMs = slices.Max(append(b.activeMs, b.EndMs))
	if d := b.latest(forever, topicCreated, topicDeleted); d.Action == topicDeleted {
		b.Deleted, b.EndMs = true, d.TimeMs
	}
	for _, d := range b.decisions {
		if d.Action == typeChanged || d.Action == topicPaused || d.Action == topicStopping || d.Action == topicPromoted {
			b.Demotions = append(b.Demotions, Record{TimeMs: d.TimeMs, Action: d.Action, Principal: d.Principal, Mirror: d.Mirror})
		}
	}
	b.Intervals = flatten(b.layers, b.CreatedMs, b.EndMs)
	return b.Timeline
}
