package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// Failback returns the writes of a mirror's topics to the mirror's source after a failover or switchover, and makes
// the mirror SYNC again. It keeps no state of its own: each step follows from what the two clusters report, so running
// it again resumes an interrupted failback.
type Failback struct {
	// Source and Destination are the mirror's original source and the cluster that took over from it.
	Source, Destination *Client
	Mirror              string
	// Reverse names the mirror that Source uses to catch up. If it is empty, Run chooses: see FindReverse and ReverseMirror.
	Reverse string
	// ReverseConfig configures the mirror that Source uses to catch up. Its connection settings are used if that mirror
	// does not exist yet. Its other settings replace those that would be inherited from Mirror.
	ReverseConfig map[string]string
	// Select chooses topics by name. If it is nil, all topics move except those that were ended by a plain stop.
	Select func(topic string) bool
	// AcceptSource gives up the records that an AcceptanceNeeded error lists, and those that Destination has lost. It
	// does not cover records beyond the last such list, or the tail of a failover that happens while Run is running.
	AcceptSource bool
	// Prepare ends the run when Source is SYNC, before the writes move.
	Prepare bool
	// Notify, if set, is called with each finding, before the failback acts on it or moves the writes.
	Notify func(FailbackNotice)
	// Progress, if set, is called several times a second with the current step and what it is waiting for.
	Progress func(step FailbackStep, detail string)
	// Now, if set, replaces the real clock.
	Now func() time.Time
}

// FailbackStep is a stage of a failback. All topics pass through the stages together.
type FailbackStep int8

const (
	FailbackRejoin  FailbackStep = iota + 1 // the old source drops its divergent tail and becomes a mirror
	FailbackCatchUp                         // it copies what was written meanwhile and becomes SYNC
	FailbackSwitch                          // the writes move back
	FailbackProtect                         // the old source is writable, and the original mirror becomes SYNC
	FailbackDone
)

// FailbackResult is what a failback moved and what it left alone.
type FailbackResult struct {
	FailbackNotice                     // all that this run has found
	Partitions     []FailbackPartition `json:"partitions"`
	Skipped        map[string]string   `json:"skipped"` // the reason, by topic
	// Conflicts are the skipped topics that need a decision: the sites have different topics of that name, or the
	// destination is not their only writer.
	Conflicts []string `json:"conflicts,omitempty"`
	// SourceOnly are matching topics that only the old source had. The restored patterns mirror them.
	SourceOnly []string `json:"sourceOnly,omitempty"`
	// Reopened are the topics that the destination had taken over and then deleted or lost. They are writable and SYNC again.
	Reopened []string `json:"reopened,omitempty"`
	// Patterns are the patterns of the mirror that this run restored.
	Patterns []string `json:"patterns,omitempty"`
	// MovedClients is set if a pair without topics has moved its clients.
	MovedClients bool `json:"movedClients,omitempty"`
	// Prepared are the topics that are ready to move, if Prepare ended the run.
	Prepared []string `json:"prepared,omitempty"`
	// Transactions were open when the writes moved back, or belong to applications that are not covered.
	Transactions []Resolution `json:"transactions,omitempty"`
	// UnlistedTransactions counts those beyond the cluster's limit for that list.
	UnlistedTransactions int32 `json:"unlistedTransactions,omitempty"`
}

// FailbackNotice is what an operator must know about a failback.
type FailbackNotice struct {
	// Inherited are changes to the settings of the reverse mirror.
	Inherited []InheritedSetting `json:"inherited,omitempty"`
	// Tails are records that are about to move to quarantine, at either cluster.
	Tails []Tail `json:"tails,omitempty"`
	// Differences are things that the old source will not have as the destination has them.
	Differences []Difference `json:"differences,omitempty"`
}

// FailbackPartition gives the offset ranges that the old source copied and quarantined, and that the destination
// quarantined when it became a mirror again. The ends are exclusive.
type FailbackPartition struct {
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	CopiedFrom      int64  `json:"copiedFrom"`
	CopiedTo        int64  `json:"copiedTo"`
	QuarantinedFrom int64  `json:"quarantinedFrom"`
	QuarantinedTo   int64  `json:"quarantinedTo"`

	DestinationQuarantinedFrom int64 `json:"destinationQuarantinedFrom"`
	DestinationQuarantinedTo   int64 `json:"destinationQuarantinedTo"`
}

// ReverseMirror is the name of the mirror that a failback uses at the old source, and creates if need be.
func (f Failback) ReverseMirror() string { return cmp.Or(f.Reverse, f.Mirror+failbackSuffix) }

const failbackSuffix = "-failback"

// failbackRun is what one call of Run remembers.
type failbackRun struct {
	Failback
	mover
	step         FailbackStep
	detail       string
	sourceOnly   []string
	patterns     []string
	returned     []string // topics that this run made writable again at the old source
	told         FailbackNotice
	listed       map[Difference]bool
	movedClients bool // of a pair without topics

	transactions         []Resolution
	unlistedTransactions int32
}

// Run drives the failback until it is done, a cluster refuses a step, or ctx ends. Once it has reached both clusters,
// it waits for one that restarts. With an error, the result holds only the notices.
func (f Failback) Run(ctx context.Context) (FailbackResult, error) {
	if err := f.FindReverse(ctx); err != nil {
		return FailbackResult{}, err
	}
	r := &failbackRun{Failback: f, listed: map[Difference]bool{}}
	r.mover = mover{commandID: f.Destination.newCommandID(), accepted: map[string]FailbackStep{}, keep: keepTheDestination, settings: settingsWait{now: f.Now},
		announce: func(tails []Tail) { r.notify(FailbackNotice{Tails: tails}) }}
	for {
		state, err := f.observe(ctx)
		if err == nil {
			err = cmp.Or(r.askAboutLostTopics(ctx, &state), f.dropDeletedAtSource(ctx, &state))
		}
		done := false
		if err == nil {
			done, err = r.advance(ctx, state)
		}
		switch {
		case err == nil && done:
			return r.result(state), nil
		case err != nil && (r.step == 0 || permanent(err)):
			return FailbackResult{FailbackNotice: r.told}, err
		case err != nil && ctx.Err() == nil:
			r.report(r.step, "retrying: "+err.Error())
		}
		if err := f.Destination.pause(ctx, state.pollInterval()); err != nil {
			return FailbackResult{FailbackNotice: r.told}, fmt.Errorf("failback of mirror %s is at step %d (%s): %w", f.Mirror, r.step, r.detail, err)
		}
	}
}

func (r *failbackRun) report(step FailbackStep, detail string) {
	if r.Progress != nil {
		r.Progress(step, detail)
	}
	r.step, r.detail = step, detail
}

// notify passes on what this run has not said yet.
func (r *failbackRun) notify(n FailbackNotice) {
	n.Tails = slices.DeleteFunc(n.Tails, func(t Tail) bool { return slices.Contains(r.told.Tails, t) })
	n.Differences = slices.DeleteFunc(n.Differences, func(d Difference) bool { return r.listed[d] })
	for _, d := range n.Differences {
		r.listed[d] = true
	}
	r.told.Inherited = append(r.told.Inherited, n.Inherited...)
	r.told.Tails = append(r.told.Tails, n.Tails...)
	r.told.Differences = append(r.told.Differences, n.Differences...)
	if r.Notify != nil && len(n.Inherited)+len(n.Tails)+len(n.Differences) > 0 {
		r.Notify(n)
	}
}

func keepTheDestination(p plan, t plannedTopic) string {
	return fmt.Sprintf("; to keep them and give up what cluster %s wrote instead, first run --start --mirror %s --topics %s --accept-source there",
		p.home.cluster, wire.ShellQuote(cmp.Or(t.home.mirror, p.home.name)), wire.ShellQuote(t.name))
}

// advance sends the requests of the next step for the topics that still need them.
func (r *failbackRun) advance(ctx context.Context, state failbackState) (done bool, _ error) {
	if r.awaitsRestoredSource(state) {
		r.report(FailbackRejoin, "it was restored, and rejoins by itself; if not, its status says why")
		return false, nil
	}
	if changed, err := r.returnDeletions(ctx, state); changed || err != nil {
		return false, err
	}
	for _, l := range r.aside {
		state.setAside = append(state.setAside, l.name)
	}
	first := r.step == 0
	if first {
		r.sourceOnly = state.sourceOnly
	}
	r.consent(state.plan, first && r.AcceptSource)
	if err := r.lendPatterns(ctx, state); err != nil {
		return false, err
	}
	step, topics := state.next()
	if step < FailbackDone || len(state.returning) > 0 || state.patternsDue() && (len(state.mirror.RetiredPatterns) > 0 || len(state.topics) == 0) {
		r.notify(FailbackNotice{Differences: state.topicDifferences()})
	}
	switch {
	case r.Prepare && step > FailbackSwitch:
		return false, &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf(
			"mirror %s has no topic whose writes are waiting to move back: run --failback without --prepare to finish a failback", r.Mirror)}
	case step == FailbackDone:
		if err := state.checkDirection(); first && err != nil {
			return false, err
		}
		if waits, err := r.moveClients(ctx, state); waits {
			return false, err
		}
		return r.finish(ctx, state)
	case step == FailbackSwitch && slices.ContainsFunc(topics, func(t plannedTopic) bool { return !t.switching() }):
		if r.step != FailbackCatchUp && r.step != FailbackSwitch { // a switchover that is retried does not go back a step
			r.report(FailbackCatchUp, summarize(FailbackCatchUp, topics))
		}
		if err := errors.Join(r.askAboutTails(ctx, state.plan), r.listDifferences(ctx, state, topics)); err != nil || r.Prepare {
			return true, err
		}
	}
	r.report(step, summarize(step, topics)+state.throttle(ctx, step, topics))
	if step == FailbackSwitch {
		return false, r.switchOver(ctx, state.plan, topics)
	}
	if step == FailbackRejoin || step == FailbackCatchUp && first && state.home.mirror != nil {
		if err := r.configureReverse(ctx, state); err != nil {
			return false, err
		}
	}
	return false, r.protect(ctx, state, step, topics)
}

func (r *failbackRun) protect(ctx context.Context, state failbackState, step FailbackStep, topics []plannedTopic) error {
	if step != FailbackCatchUp {
		if err := r.askAboutTails(ctx, state.plan); err != nil {
			return err
		}
	}
	if step == FailbackRejoin {
		if pending, err := r.settings.pending(ctx, state.away, step, topics); pending || err != nil {
			return err
		}
	}
	_, err := r.follow(ctx, state.plan, step, topics)
	return err
}
