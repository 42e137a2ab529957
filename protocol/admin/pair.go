package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

// Pair protects topics by making one site the SYNC standby of the other, from whatever state they are in. If the sites
// have a witness, it also sets up automatic failover. It keeps no state of its own: each step follows from what the
// sites report, so it can be repeated.
type Pair struct {
	// Destination and Source are the roles of a new pair. Where topics or mirrors exist, they decide the roles.
	Destination, Source PairSite
	// Mirror may be empty. With a witness, it must otherwise be the --failover-mirror of both sites.
	Mirror string
	// Topics and Exclude are patterns. Without Topics, the pair keeps those that it had.
	Topics, Exclude []string
	// Writer is the id of the cluster whose records count, after a WriterNeeded error. It ends up with all writes.
	Writer string
	// AcceptSource lets the standby quarantine acknowledged records that the other site lacks. It does not cover
	// records beyond the last list that an AcceptanceNeeded error has shown.
	AcceptSource bool
	// Progress, if set, is called with each change, and several times a second with what Run is waiting for.
	Progress func(text string, waiting bool)
	// Now, if set, replaces the real clock.
	Now func() time.Time
}

// PairSite is one site of a Pair.
type PairSite struct {
	Client *Client
	// Address is where the other site reaches this one, unless that site's mirror or its Config has bootstrap.servers.
	Address string
	// Config has settings for this site's mirror. Those that decide what is copied also apply to the other one.
	Config map[string]string
}

// PairResult is the state in which Run left a pair.
type PairResult struct {
	Mirror      string   `json:"mirror"`
	Source      string   `json:"source"`
	Destination string   `json:"destination"`
	Protected   bool     `json:"protected"` // every topic is SYNC
	Witness     bool     `json:"witness"`
	Ready       bool     `json:"ready"`   // for an automatic failover, which needs a witness
	Reason      string   `json:"reason"`  // why it is not protected, or has a witness and is not ready
	Changes     []string `json:"changes"` // what this run did
	TimeoutMs   int64    `json:"timeoutMs"`
	// ThrottledRate is the standby's limit for the mirror in bytes per second, if it has one. acks=all writes share it.
	ThrottledRate string `json:"throttledRate,omitempty"`
}

// pairRun is what one call of Run remembers.
type pairRun struct {
	Pair
	PairResult
	mover
	selection    *selection
	doubts       int                  // consecutive observations that showed a conflict
	directed     bool                 // the direction has been accepted
	consented    bool                 // AcceptSource has been applied
	protectFirst bool                 // the chosen writer was restored, and takes no further topic until the other site follows those that it has
	diverged     map[string]bool      // the topics whose recovery it covers
	configured   map[string]bool      // by cluster
	halves       map[string]string    // by cluster: its mirror of the pair
	retried      map[string]bool      // by cluster: its failed topics were restarted
	unheld       map[string]bool      // by cluster: it was asked to lift its hold
	leftovers    map[*Client][]string // topics that the other site took over and has deleted
	outlived     error                // a topic that only the standby has, and that the operator must delete
	movedAway    error                // topics whose writes are at a third site
	chained      []plannedTopic       // selected topics that are left out, because one of the sites copies them from a third
	forgotten    map[string]bool      // the idle mirrors that their source was asked to forget, as cluster/name
	quarantines  *quarantines
	rollback     rollback
}

// quarantines are topics that were started or recovered with consent, until it is known what they gave up.
type quarantines struct {
	at     *siteState
	topics []string
}

// maxDoubts allows for a move of the writes between the reads of the two sites.
const maxDoubts = 5

// Run returns when the topics are protected and a pair with a witness is ready, when no topic matches yet, when a site
// refuses a step, or when ctx ends. Once it has reached both sites, it waits for one that restarts.
func (p Pair) Run(ctx context.Context) (PairResult, error) {
	if p.Now == nil {
		p.Now = time.Now
	}
	r := &pairRun{Pair: p, Changes: []string{}, diverged: map[string]bool{}, configured: map[string]bool{}, retried: map[string]bool{}, unheld: map[string]bool{},
		halves: map[string]string{}, forgotten: map[string]bool{}}
	r.mover = mover{commandID: p.Destination.Client.newCommandID(), accepted: map[string]FailbackStep{}, announce: r.announceTails, settings: settingsWait{now: p.Now}}
	for reached := false; ; {
		sites, err := r.observe(ctx)
		done := false
		if err == nil {
			reached = true
			done, err = r.advance(ctx, sites)
		}
		switch {
		case done, err != nil && (!reached || permanent(err)):
			return r.PairResult, err
		case err != nil && ctx.Err() == nil:
			r.wait("retrying: " + err.Error())
		}
		if err := p.Destination.Client.pause(ctx, sites.pollInterval()); err != nil {
			return r.PairResult, err
		}
	}
}

func (r *pairRun) wait(reason string) {
	r.Reason = reason
	if r.Progress != nil {
		r.Progress(reason, true)
	}
}

func (r *pairRun) changed(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Changes = append(r.Changes, text)
	if r.Progress != nil {
		r.Progress(text, false)
	}
}

// changedOnce is for what each round may find again.
func (r *pairRun) changedOnce(text string) {
	if !slices.Contains(r.Changes, text) {
		r.changed("%s", text)
	}
}

func (r *pairRun) announceTails(tails []Tail) {
	for _, t := range tails {
		r.changedOnce(t.Quarantining())
	}
}

func (r *pairRun) advance(ctx context.Context, p plan) (done bool, _ error) {
	r.PairResult.Mirror = cmp.Or(r.PairResult.Mirror, p.away.name)
	if err := cmp.Or(r.reportQuarantine(ctx), r.selectTopics(ctx, &p)); err != nil {
		return false, err
	}
	if len(p.topics) == 0 && r.movedAway != nil {
		// A site without the mirror leaves an old entry at the witness, which can say that it takes the writes.
		if changed, err := r.configure(ctx, p, FailbackDone); changed || err != nil {
			return false, err
		}
		if s := p.withOldEntry(); s != nil {
			r.wait(fmt.Sprintf("cluster %s has yet to replace its old entry at the witness", s.cluster))
			return false, nil
		}
		return false, r.movedAway
	}
	if len(p.topics)+len(r.selection.include)+len(r.leftovers) == 0 {
		return false, stateRefusal("clusters %s and %s have no record of what mirror %s protected: name the topics with --topics", p.home.cluster, p.away.cluster, wire.ShellQuote(p.away.name))
	}
	p, settled, err := r.settle(ctx, p)
	if !settled || err != nil {
		return false, err
	}
	r.PairResult.Mirror, r.PairResult.Source, r.PairResult.Destination = p.away.name, p.home.cluster, p.away.cluster
	step, topics := p.next()
	// A second writer stops first. Otherwise its clients would be the only ones served while home copies another topic.
	if rivals := slices.DeleteFunc(slices.Clone(p.topics), func(t plannedTopic) bool {
		return t.step() != FailbackProtect || t.away.Holds != standing.HoldsWritable && !r.protectFirst
	}); len(rivals) > 0 && step < FailbackProtect {
		step, topics = FailbackProtect, rivals
	}
	if changed, err := r.configure(ctx, p, step); changed || err != nil {
		return false, err
	}
	if grew, _, err := p.growWriter(ctx, r.changed); grew || err != nil {
		return false, err
	}
	grant := r.AcceptSource && !r.consented
	r.consent(p, grant)
	for _, t := range p.topics {
		r.diverged[t.name] = t.away.Ahead && (grant || r.diverged[t.name] || r.listedBeforeTakeover(t))
	}
	r.consented = true
	if acted, err := r.askAboutLosses(ctx, p); acted || err != nil {
		return false, err
	}
	if moved, err := r.moveLeftovers(ctx, p); moved || err != nil {
		return false, err
	}
	if at, leader := p.sides(step); leader.mirror != nil {
		if pending, err := r.settings.pending(ctx, leader, step, topics); pending || err != nil {
			r.wait(fmt.Sprintf("cluster %s has yet to read the cleanup settings of cluster %s", leader.cluster, at.cluster))
			return false, err
		}
	}
	if step >= FailbackProtect {
		if changed, err := r.setPatterns(ctx, p); changed || err != nil {
			return false, err
		}
	}
	for _, t := range p.topics {
		// The standby has the patterns by now, so the direction is known when the stop makes the copy writable.
		if r.Witness && step >= FailbackProtect && mirroring(t.away.record) && t.away.mirror != p.away.name {
			return false, stateRefusal("topic %q is copied by mirror %s, which has no witness: keep producers away from cluster %s, "+
				"run --stop --wait --mirror %[2]s --topics %[1]s there, and repeat this command", wire.ShellQuote(t.name), wire.ShellQuote(t.away.mirror), p.away.cluster)
		}
	}
	switch step {
	case FailbackDone:
		if r.movedAway != nil {
			return false, r.movedAway
		}
		if waits, err := r.settleLostChanges(ctx, p); waits || err != nil {
			return false, err
		}
		if forgot, err := r.forgetIdleMirrors(ctx, p); forgot || err != nil {
			return false, err
		}
		// A hold also suspends the patterns, which no topic may be left to show.
		if len(p.topics) == 0 || len(p.away.patterns().PatternGaps) > 0 {
			if lifted, err := r.liftHold(ctx, p.away, p.home); lifted || err != nil {
				return false, err
			}
		}
		if p.mayHaveStaleHold() {
			if _, err := r.liftHold(ctx, p.home, p.away); err != nil {
				return false, err
			}
		}
		if done = r.conclude(p); r.outlived != nil && (done || r.Protected) {
			r.Protected, r.Ready = false, false
			return false, r.outlived
		}
		if done && r.Protected {
			r.ThrottledRate = p.away.throttledRate(ctx, p.away.name)
		}
		return done, nil
	case FailbackSwitch:
		if took, err := r.takeFromRestoredSource(ctx, p, topics); took || err != nil {
			return false, err
		}
		if err := r.refuseChainedSwitchover(p); err != nil {
			return false, err
		}
		r.wait(fmt.Sprintf("switching %d topic(s) over to cluster %s", len(topics), p.home.cluster))
		err := r.switchOver(ctx, p, topics)
		r.protectFirst = r.protectFirst || r.Writer == p.home.cluster && err != nil && strings.Contains(err.Error(), standing.RestoredDestination)
		return false, err
	default:
		return false, r.protect(ctx, p, step, topics)
	}
}

// settle makes the writer home. It is not settled while writes move, or while a conflict is being confirmed or resolved.
func (r *pairRun) settle(ctx context.Context, p plan) (_ plan, settled bool, _ error) {
	if i := slices.IndexFunc(p.topics, func(t plannedTopic) bool { return t.order() == standing.Wait }); i >= 0 {
		r.doubts = 0
		r.wait(fmt.Sprintf("the writes of topic %q are moving", p.topics[i].name))
		return p, false, nil
	}
	p.markLostHandovers(r.Writer)
	p.markRevivedTopics()
	p, doubt := p.direct()
	if doubt == "" {
		r.doubts = 0
	} else if r.doubts++; r.doubts <= maxDoubts {
		return p, false, nil
	}
	_, leadsShared := p.led(true)
	switch contrary := r.Writer == p.away.cluster; {
	case doubt != "" && r.Writer == "":
		return p, false, &WriterNeeded{fmt.Sprintf("%s. Choose the site whose records count, keep the producers away from the other, and repeat the command with "+
			"--writer %s or --writer %s. It lists any records that this would give up", doubt, wire.ShellQuote(p.home.cluster), wire.ShellQuote(p.away.cluster))}
	case contrary && doubt == "" && !r.directed && leadsShared:
		return p, false, stateRefusal("cluster %s takes the writes, and nothing is in conflict: repeat the command without --writer, and then run --switchover at cluster %s", p.home.cluster, r.Writer)
	case contrary:
		p = p.reversed()
	}
	onceSelected, releasedFrom := p.away.onceSelected(p.home), p.away.releasedFrom(p.home)
	for _, t := range p.topics {
		// A standby can have topics of its own, but one that the pair has protected is not left behind without a word.
		wanted := r.names(t.name) || t.away.Gated || t.away.released(p.home) || t.away.record != nil || onceSelected(t.name) || releasedFrom(t.name) ||
			r.Witness && t.home.Holds == standing.HoldsNothing && !t.away.awaited() && (p.away.selectedBy(p.home, t.name) || p.away.stoppedByDeletedMirror(p.home, t.away.id))
		if r.Writer == "" && t.home.Holds == standing.HoldsNothing && t.away.Holds == standing.HoldsWritable && wanted && !t.away.deleted {
			stay := ""
			if !leadsShared {
				stay = fmt.Sprintf(", or to keep all writes at cluster %s, with --writer %s", p.away.cluster, wire.ShellQuote(p.away.cluster))
			}
			return p, false, &WriterNeeded{fmt.Sprintf("only the standby, cluster %s, has topic %q. To move its records and its writes to the other site, "+
				"repeat the command with --writer %s%s. Otherwise delete it, or leave it out with --exclude", p.away.cluster, t.name, wire.ShellQuote(p.home.cluster), stay)}
		}
	}
	r.directed = true
	r.outlived = nil
	// The standby has missed the takeover of a topic that the writer has since deleted, and still waits for it.
	for _, t := range p.topics {
		if t.home.Holds == standing.HoldsNothing && t.away.deleted && t.away.Gated {
			r.leftovers[p.away.client] = append(r.leftovers[p.away.client], t.name)
		} else if t.home.Holds == standing.HoldsNothing && t.away.deleted {
			r.outlived = mustDelete(fmt.Sprintf("cluster %s has deleted a topic that accepts writes at the standby. To keep it in the pair, "+
				"run --switchover at cluster %s and repeat this command. Otherwise", p.home.cluster, p.away.cluster), t.name, p.away)
		} else if t.home.Holds == standing.HoldsNothing && t.away.Holds == standing.HoldsHandedOver && t.away.source.SuccessorCluster == p.home.cluster {
			r.outlived = mustDelete(fmt.Sprintf("cluster %s no longer has a topic that it took over", p.home.cluster), t.name, p.away)
		} else if t.home.Holds == standing.HoldsNothing && t.away.awaited() && !r.Witness { // with a witness, the standby moves it aside
			r.outlived = mustDelete("only the standby has a topic that has never accepted a write", t.name, p.away)
		}
	}
	// A topic that only the standby has moves to a chosen writer, unless it was deleted there or has never accepted a write.
	p.topics = slices.DeleteFunc(p.topics, func(t plannedTopic) bool {
		return t.home.Holds == standing.HoldsNothing && (t.away.Holds == standing.HoldsHandedOver ||
			t.away.Holds == standing.HoldsWritable && (r.Writer == "" || t.away.deleted || t.away.awaited()))
	})
	for i, t := range p.topics {
		p.topics[i].homeLeads = t.order() != standing.Follow
	}
	resolving, err := r.resolve(ctx, p)
	return p, !resolving, err
}

// mustDelete refuses a topic that the pair cannot protect, and whose records only the operator may give up.
func mustDelete(why, topic string, at *siteState) error {
	return stateRefusal("%s: save the records of topic %q and delete it at cluster %s, or leave it out with --exclude", why, topic, at.cluster)
}

// conclude reports whether there is nothing left to wait for, once every topic is SYNC.
func (r *pairRun) conclude(p plan) bool {
	m, standby, writer := p.away.patterns(), p.away.failover(), p.home.failover()
	unproven := slices.IndexFunc(p.topics, func(t plannedTopic) bool { return t.away.record.Class != "PROVEN" })
	r.Protected = false
	switch {
	case m.PatternsUnconfirmed:
		r.wait(fmt.Sprintf("cluster %s has not confirmed the patterns", p.home.cluster))
	case len(p.topics) == 0:
		r.Reason = r.whyNoTopics(p)
		return true
	case unproven >= 0:
		r.Reason = fmt.Sprintf("topic %q is only %s: both sites need --durability fsync", p.topics[unproven].name, p.topics[unproven].away.record.Class)
		return true
	case len(m.PatternGaps) > 0:
		r.wait(m.PatternGaps[0])
	case slices.ContainsFunc(p.topics, func(t plannedTopic) bool { return !t.home.Gated }):
		r.wait(fmt.Sprintf("cluster %s does not wait for cluster %s yet", p.home.cluster, p.away.cluster))
	default:
		r.Protected, r.Reason = true, ""
	}
	switch {
	case !r.Protected || !r.Witness:
		return r.Protected
	case strings.Contains(standby.Reason, OtherMirrorReason), strings.Contains(standby.Reason, ClientObstacleReason):
		r.Reason = standby.Reason
		return true
	case strings.Contains(writer.Reason, SuspendedReason):
		r.Reason = writer.Reason
		return true
	case !standby.Ready:
		r.wait(fmt.Sprintf("cluster %s reports: %s", p.away.cluster, standby.Reason))
	case !writer.Ready:
		r.wait(fmt.Sprintf("cluster %s reports: %s", p.home.cluster, writer.Reason))
	default:
		r.Ready, r.TimeoutMs = true, standby.TimeoutMs
	}
	return r.Ready
}
