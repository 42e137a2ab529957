package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

type describedTopic = messages.DescribeClusterMirrorsResponseTopic

const (
	phaseStopping = "STOPPING"
	phaseStopped  = "STOPPED"
)

// failbackState is what the two clusters report about the topics of a failback.
type failbackState struct {
	mirror     messages.DescribeClusterMirrorsResponseMirror
	hasReverse bool
	topics     []failbackTopic
	skipped    map[string]string
	conflicts  []string
	atSource   map[string][16]byte // topic ids by name
	sourceOnly []string
}

// failbackTopic is one topic as the original mirror (forward) and a mirror in the other direction (reverse) describe
// it. Either may be nil.
type failbackTopic struct {
	name             string
	forward, reverse *describedTopic
	reverseMirror    string
}

func mirroring(t *describedTopic) bool { return t != nil && t.Phase != phaseStopped }

func inSync(t *describedTopic) bool { return t.Phase == "SYNC" && !t.Partial && !t.Unconfirmed }

func (t failbackTopic) step() FailbackStep {
	switch {
	case mirroring(t.reverse) && (inSync(t.reverse) || t.reverse.SwitchingOver || t.reverse.Phase == phaseStopping):
		return FailbackSwitch
	case mirroring(t.reverse):
		return FailbackCatchUp
	case mirroring(t.forward) && inSync(t.forward):
		return FailbackDone
	case mirroring(t.forward), t.reverse != nil && t.reverse.Verb != "stop" && (t.forward == nil || t.reverse.Era > t.forward.Era):
		return FailbackProtect
	default:
		return FailbackRejoin
	}
}

// next returns the earliest step that any topic is at, and the topics that are at it.
func (s failbackState) next() (step FailbackStep, topics []failbackTopic) {
	step = FailbackDone
	for _, t := range s.topics {
		if t.step() < step {
			step, topics = t.step(), nil
		}
		if t.step() == step {
			topics = append(topics, t)
		}
	}
	return step, topics
}

func (f Failback) observe(ctx context.Context) (failbackState, error) {
	state := failbackState{skipped: map[string]string{}}
	destination, ids, err := f.Destination.listTopics(ctx)
	if err != nil {
		return state, err
	}
	forward, foreign, err := f.observeForward(ctx, &state)
	if err != nil {
		return state, err
	}
	reverse, err := f.observeReverse(ctx, &state, destination)
	if err != nil {
		return state, err
	}
	included := matcher(slices.Concat(state.mirror.IncludePatterns, state.mirror.RetiredPatterns))
	excluded := matcher(state.mirror.ExcludePatterns)
	own, err := f.ownTopics(ctx, state.mirror.SourceClusterId)
	if err != nil {
		return state, err
	}
	for _, name := range slices.Sorted(maps.Keys(state.atSource)) {
		if _, exists := ids[name]; !exists && included(name) && !excluded(name) {
			state.sourceOnly = append(state.sourceOnly, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		sourceID, atSource := state.atSource[name]
		t := reverse[name]
		t.name, t.forward = name, forward[name]
		started := t.reverseMirror == f.ReverseMirror() && mirroring(t.reverse)
		switch {
		case t.forward == nil && !started && (!included(name) || excluded(name) || foreign[name]):
			// not a topic of this mirror
		case t.forward != nil && (t.forward.Phase == phaseStopping || t.forward.SwitchingOver):
			return state, &Error{Code: perr.MirrorTopicBeingStopped, Text: fmt.Sprintf("topic %q is still being taken over: wait until it is STOPPED", name)}
		case mirroring(t.forward) && (t.reverse == nil || t.forward.DesiredMirrorType != Sync):
			// it never left its source, or an operator has since made it ASYNC
		case f.Select != nil && !f.Select(name):
			if !mirroring(t.forward) {
				state.skipped[name] = "it was not selected"
			}
		case atSource && sourceID != ids[name]:
			state.conflicts = append(state.conflicts, name)
			state.skipped[name] = fmt.Sprintf("clusters %s and %s have different topics of this name, and each may hold the only copy of its records; "+
				"save what you need, delete the topic at one site and run the failback again", state.mirror.SourceClusterId, destination)
		case f.Select == nil && t.forward == nil && t.reverse == nil && own[name]:
			state.skipped[name] = "it belongs to this cluster and was mirrored in the other direction; name it to move it"
		case f.Select == nil && t.step() == FailbackRejoin && t.forward != nil && t.forward.Verb == "stop":
			state.skipped[name] = "it was stopped without a failover or switchover; name it to fail it back"
		case f.Select == nil && t.forward == nil && mirroring(t.reverse) && !started:
			state.skipped[name] = fmt.Sprintf("mirror %s already protects it in the other direction; name it to move it", t.reverseMirror)
		default:
			state.topics = append(state.topics, t)
		}
	}
	return state, nil
}

// observeForward returns the topics of the mirror, and those that other mirrors of the destination are filling.
func (f Failback) observeForward(ctx context.Context, state *failbackState) (map[string]*describedTopic, map[string]bool, error) {
	mirrors, err := f.Destination.Describe(ctx)
	if err != nil {
		return nil, nil, err
	}
	forward, foreign := map[string]*describedTopic{}, map[string]bool{}
	for _, m := range mirrors {
		if m.MirrorName == f.Mirror {
			state.mirror = m
		}
		for _, t := range m.Topics {
			if m.MirrorName == f.Mirror {
				forward[t.TopicName] = &t
			} else if mirroring(&t) {
				foreign[t.TopicName] = true
			}
		}
	}
	if state.mirror.MirrorName == "" {
		return nil, nil, &Error{Code: perr.UnknownClusterMirror, Text: fmt.Sprintf("the destination has no mirror %q", f.Mirror)}
	}
	return forward, foreign, nil
}

// observeReverse returns, for each topic, the old source's newest mirror of it from the destination. That may be one
// that an operator started by hand.
func (f Failback) observeReverse(ctx context.Context, state *failbackState, destination string) (map[string]failbackTopic, error) {
	source, ids, err := f.Source.listTopics(ctx)
	if err != nil {
		return nil, err
	}
	state.atSource = ids
	if want := state.mirror.SourceClusterId; source != want {
		return nil, &Error{Code: perr.InvalidRequest, Text: fmt.Sprintf("the source of mirror %s is cluster %s, but cluster %s answers at its address", f.Mirror, want, source)}
	}
	mirrors, err := f.Source.Describe(ctx)
	if err != nil {
		return nil, err
	}
	reverse := map[string]failbackTopic{}
	for _, m := range mirrors {
		named := m.MirrorName == f.ReverseMirror()
		if m.SourceClusterId != destination {
			if named {
				return nil, &Error{Code: perr.InvalidRequest, Text: fmt.Sprintf("mirror %s of cluster %s follows cluster %s, not %s: delete it", m.MirrorName, source, m.SourceClusterId, destination)}
			}
			continue
		}
		state.hasReverse = state.hasReverse || named
		for _, t := range m.Topics {
			if old := reverse[t.TopicName].reverse; old == nil || mirroring(&t) || !mirroring(old) && t.Era > old.Era {
				reverse[t.TopicName] = failbackTopic{reverse: &t, reverseMirror: m.MirrorName}
			}
		}
	}
	return reverse, nil
}

// listTopics returns the cluster's id and the ids of its topics by name, without internal ones.
func (c *Client) listTopics(ctx context.Context) (cluster string, ids map[string][16]byte, err error) {
	res, err := ask[*kmsg.MetadataResponse](ctx, c, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return "", nil, err
	}
	ids = map[string][16]byte{}
	for _, t := range res.Topics {
		if !t.IsInternal {
			ids[text(t.Topic)] = t.TopicID
		}
	}
	return text(res.ClusterID), ids, nil
}

// matcher matches whole names against patterns that a cluster has already validated.
func matcher(patterns []string) func(string) bool {
	var compiled []*regexp.Regexp
	for _, p := range patterns {
		if re, err := regexp.Compile(`\A(?:` + p + `)\z`); err == nil {
			compiled = append(compiled, re)
		}
	}
	return func(name string) bool {
		return slices.ContainsFunc(compiled, func(re *regexp.Regexp) bool { return re.MatchString(name) })
	}
}

// restorePatterns makes the mirror pick up new topics again. Topics that the failback skipped stay as they are.
func (f Failback) restorePatterns(ctx context.Context, state failbackState) error {
	if len(state.topics) == 0 {
		return nil
	}
	if stops := state.obsoleteStops(); len(stops) > 0 {
		if _, err := f.Destination.AlterPatterns(ctx, f.Mirror, PatternChange{Drop: stops}); err != nil {
			return err
		}
	}
	for _, pattern := range state.mirror.RetiredPatterns {
		req := &messages.AddTopicsToMirrorRequest{
			Version: 1, MirrorName: f.Mirror, TimeoutMs: 30000, NewTopicsOnly: true,
			IncludePatterns: []string{pattern}, ExcludePatterns: state.mirror.ExcludePatterns,
		}
		if slices.Contains(state.mirror.RetiredSyncPatterns, pattern) {
			req.MirrorType = Sync
		}
		results, err := f.Destination.start(ctx, req)
		if err := errors.Join(err, topicErrors(results, perr.MirrorTopicNotStopped)); err != nil {
			return err
		}
	}
	return nil
}

// summarize says what a step is waiting for.
func summarize(step FailbackStep, topics []failbackTopic) string {
	var lag int64
	problem := ""
	for _, t := range topics {
		waiting := t.reverse
		if step >= FailbackProtect {
			waiting = t.forward
		}
		if !mirroring(waiting) {
			continue
		}
		for _, p := range waiting.Partitions {
			lag += max(p.Lag, 0)
		}
		if problem == "" && text(waiting.ErrorMessage) != "" {
			problem = fmt.Sprintf("; %s: %s", t.name, text(waiting.ErrorMessage))
		}
	}
	if lag > 0 {
		return fmt.Sprintf("%d topic(s), %d records behind%s", len(topics), lag, problem)
	}
	return fmt.Sprintf("%d topic(s)%s", len(topics), problem)
}

func (s failbackState) result() FailbackResult {
	result := FailbackResult{Partitions: []FailbackPartition{}, Skipped: s.skipped, Conflicts: s.conflicts}
	for _, t := range s.topics {
		for _, p := range t.reverse.Partitions {
			result.Partitions = append(result.Partitions, FailbackPartition{
				Topic: t.name, Partition: p.PartitionIndex, CopiedFrom: max(p.RejoinedAt, 0), CopiedTo: p.DestinationOffset,
				QuarantinedFrom: max(p.QuarantinedFrom, 0), QuarantinedTo: max(p.QuarantinedTo, 0),
			})
		}
	}
	return result
}
