package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Failback returns the writes of a mirror's topics to the mirror's source after a failover or switchover, and makes
// the mirror SYNC again. It keeps no state of its own: each step follows from what the two clusters report, so running
// it again resumes an interrupted failback.
type Failback struct {
	// Source and Destination are the mirror's original source and the cluster that took over from it.
	Source, Destination *Client
	Mirror              string
	// ReverseConfig configures the mirror that Source uses to catch up. It is used if that mirror does not exist yet.
	ReverseConfig map[string]string
	// Select chooses topics by name. If it is nil, all topics move except those that were ended by a plain stop.
	Select func(topic string) bool
	// AcceptSource gives up records that Source may have acknowledged while both clusters were writable.
	AcceptSource bool
	// Progress, if set, is called several times a second with the current step and what it is waiting for.
	Progress func(step FailbackStep, detail string)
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
	Partitions []FailbackPartition `json:"partitions"`
	Skipped    map[string]string   `json:"skipped"` // the reason, by topic
	// Conflicts are the skipped topics that were recreated at one site, so that both sites have one of that name.
	Conflicts []string `json:"conflicts,omitempty"`
	// SourceOnly are matching topics that only the old source had. The restored patterns mirror them.
	SourceOnly []string `json:"sourceOnly,omitempty"`
}

// FailbackPartition gives the offset ranges that the old source copied and quarantined. The ends are exclusive.
type FailbackPartition struct {
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	CopiedFrom      int64  `json:"copiedFrom"`
	CopiedTo        int64  `json:"copiedTo"`
	QuarantinedFrom int64  `json:"quarantinedFrom"`
	QuarantinedTo   int64  `json:"quarantinedTo"`
}

// ReverseMirror is the name of the mirror that a failback creates at the old source.
func (f Failback) ReverseMirror() string { return f.Mirror + "-failback" }

const failbackPoll = 100 * time.Millisecond

// Run drives the failback until it is done, a cluster refuses a step, or ctx ends. Once it has reached both clusters,
// it waits for one that restarts.
func (f Failback) Run(ctx context.Context) (FailbackResult, error) {
	var step FailbackStep
	var detail string
	var sourceOnly []string
	report := func(s FailbackStep, d string) {
		if f.Progress != nil {
			f.Progress(s, d)
		}
		step, detail = s, d
	}
	for {
		state, err := f.observe(ctx)
		if err == nil {
			if step == 0 {
				sourceOnly = state.sourceOnly
			}
			next, topics := state.next()
			report(next, summarize(next, topics))
			if err = f.advance(ctx, state, next, topics); err == nil && next == FailbackDone && state.patternsRestored() {
				result := state.result()
				result.SourceOnly = sourceOnly
				return result, nil
			}
		}
		switch {
		case err != nil && (step == 0 || permanent(err)):
			return FailbackResult{}, err
		case err != nil && ctx.Err() == nil:
			report(step, "retrying: "+err.Error())
		}
		if err := f.Destination.pause(ctx, failbackPoll); err != nil {
			return FailbackResult{}, fmt.Errorf("failback of mirror %s is at step %d (%s): %w", f.Mirror, step, detail, err)
		}
	}
}

func permanent(err error) bool {
	var refused *Error
	return errors.As(err, &refused) && (!refused.Code.Retriable() || refused.Code == perr.InconsistentTopicId) || errors.Is(err, kerr.SaslAuthenticationFailed)
}

// advance sends the requests of a step for the topics that still need them.
func (f Failback) advance(ctx context.Context, state failbackState, step FailbackStep, topics []failbackTopic) error {
	switch step {
	case FailbackRejoin:
		if err := f.refuseAcknowledgedTail(ctx, state, topics); err != nil {
			return err
		}
		if !state.hasReverse {
			if err := f.createReverse(ctx); err != nil {
				return err
			}
		}
		if err := f.Source.startSync(ctx, f.ReverseMirror(), topics, f.AcceptSource); err != nil {
			return fmt.Errorf("cluster %s responded: %w", state.mirror.SourceClusterId, err)
		}
	case FailbackCatchUp:
		for _, t := range topics {
			if err := f.Source.promote(ctx, t.reverseMirror, t.reverse); err != nil {
				return err
			}
		}
	case FailbackSwitch:
		return f.switchBack(ctx, topics)
	case FailbackProtect:
		var idle []failbackTopic
		for _, t := range topics {
			if !mirroring(t.forward) {
				idle = append(idle, t)
			} else if err := f.Destination.promote(ctx, f.Mirror, t.forward); err != nil {
				return err
			}
		}
		return f.Destination.startSync(ctx, f.Mirror, idle, false)
	case FailbackDone:
		return f.restorePatterns(ctx, state)
	}
	return nil
}

func (f Failback) createReverse(ctx context.Context) error {
	_, err := f.Source.CreateMirror(ctx, f.ReverseMirror(), f.ReverseConfig)
	var refused *Error
	if err == nil || errors.As(err, &refused) && refused.Code == perr.ClusterMirrorAlreadyExists {
		return nil
	}
	return fmt.Errorf("create mirror %s at the old source: %w", f.ReverseMirror(), err)
}

func (f Failback) switchBack(ctx context.Context, topics []failbackTopic) error {
	byMirror := map[string][]string{}
	for _, t := range topics {
		if !t.reverse.SwitchingOver && t.reverse.Phase != phaseStopping {
			byMirror[t.reverseMirror] = append(byMirror[t.reverseMirror], t.name)
		}
	}
	for _, mirror := range slices.Sorted(maps.Keys(byMirror)) {
		results, err := f.Source.SwitchTopics(ctx, mirror, byMirror[mirror])
		// A topic that has just lost SYNC goes back to the previous step.
		if err := errors.Join(err, topicErrors(results, perr.MirrorTopicBeingStopped, perr.InvalidClusterMirrorState)); err != nil {
			return err
		}
	}
	return nil
}

// startSync starts topics by name, which leaves the mirror's patterns unchanged.
func (c *Client) startSync(ctx context.Context, mirror string, topics []failbackTopic, acceptSource bool) error {
	if len(topics) == 0 {
		return nil
	}
	req := &messages.AddTopicsToMirrorRequest{Version: 1, MirrorName: mirror, TimeoutMs: 30000, AcceptSource: acceptSource}
	for _, t := range topics {
		req.Topics = append(req.Topics, messages.AddTopicsToMirrorRequestTopicState{TopicName: t.name, MirrorType: Sync})
	}
	results, err := c.start(ctx, req)
	return errors.Join(err, topicErrors(results, perr.MirrorTopicNotStopped))
}

// promote makes sure that a mirrored topic is on its way to SYNC.
func (c *Client) promote(ctx context.Context, mirror string, t *describedTopic) error {
	if t.State == "PAUSED" {
		return &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf("topic %q of mirror %s is paused: resume it first", t.TopicName, mirror)}
	}
	if slices.Contains([]string{"DIVERGED", "FAILED", "ORPHANED"}, t.Phase) {
		return &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf("topic %q of mirror %s is %s: %s", t.TopicName, mirror, t.Phase, text(t.ErrorMessage))}
	}
	if t.DesiredMirrorType == Sync {
		return nil
	}
	results, err := c.AlterType(ctx, mirror, []string{t.TopicName}, Sync)
	return errors.Join(err, topicErrors(results))
}

// topicErrors joins the errors of results, except those with an expected code.
func topicErrors(results []TopicResult, expected ...perr.Code) error {
	var errs []error
	for _, r := range results {
		var refused *Error
		if errors.As(r.Err, &refused) && !slices.Contains(expected, refused.Code) {
			errs = append(errs, r.Err)
		}
	}
	return errors.Join(errs...)
}
