package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

type (
	describedTopic     = messages.DescribeClusterMirrorsResponseTopic
	sourceTopic        = messages.DescribeClusterMirrorsResponseSourceTopic
	sourceRegistration = messages.DescribeClusterMirrorsResponseRegistration
)

const (
	phaseStopping = "STOPPING"
	phaseStopped  = "STOPPED"
	// oldCopyPrefix begins the name of a copy that a mirror has moved aside.
	oldCopyPrefix = "__old."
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

	reverseHasPatterns bool

	destination   string // its cluster id
	forward       map[string]*describedTopic
	registrations []sourceTopic   // at the old source
	returning     []sourceTopic   // see findReturning
	lost          []string        // returning topics whose deletion the destination does not confirm
	leftovers     []failbackTopic // the old source's read-only copies of topics that the destination no longer has
	unmatched     []string        // topics of the destination that are in no mirror and match no pattern
}

// failbackSide is a cluster in the role of a mirror of the other.
type failbackSide struct {
	client          *Client
	cluster, mirror string
}

func (f Failback) forwardSide(s failbackState) failbackSide {
	return failbackSide{f.Destination, s.destination, f.Mirror}
}

func (f Failback) reverseSide(s failbackState) failbackSide {
	return failbackSide{f.Source, s.mirror.SourceClusterId, f.ReverseMirror()}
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

func (t failbackTopic) switching() bool {
	return t.reverse.SwitchingOver || t.reverse.Phase == phaseStopping
}

func (t failbackTopic) step() FailbackStep {
	switch {
	case mirroring(t.reverse) && (inSync(t.reverse) || t.switching()):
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
	// The old source goes first. In the other order, a failover between the two reads would look like a topic that
	// neither cluster accepts writes for.
	registrations, sourceErr := f.Source.Sources(ctx)
	destination, ids, err := f.Destination.listTopics(ctx)
	if err != nil {
		return state, err
	}
	forward, foreign, err := f.observeForward(ctx, &state, ids)
	if err := cmp.Or(err, sourceErr); err != nil {
		return state, err
	}
	state.destination, state.forward, state.registrations = destination, forward, registrations
	reverse, err := f.observeReverse(ctx, &state, destination)
	if err != nil {
		return state, err
	}
	included := matcher(slices.Concat(state.mirror.IncludePatterns, state.mirror.RetiredPatterns))
	excluded := matcher(state.mirror.ExcludePatterns)
	own, handedOver, err := f.ownTopics(ctx, state.mirror.SourceClusterId)
	if err != nil {
		return state, err
	}
	rivals := state.rivals()
	state.returning = f.findReturning(state, ids)
	for _, name := range slices.Sorted(maps.Keys(state.atSource)) {
		returns := slices.ContainsFunc(state.returning, func(t sourceTopic) bool { return t.TopicName == name })
		switch _, exists := ids[name]; {
		case returns:
			state.sourceOnly = append(state.sourceOnly, name)
		case exists || !included(name) || excluded(name):
		case mirroring(reverse[name].reverse):
			state.leftovers = append(state.leftovers, failbackTopic{name: name, reverseMirror: reverse[name].reverseMirror})
		default:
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
			if !atSource && !excluded(name) && !foreign[name] {
				state.unmatched = append(state.unmatched, name)
			}
		case t.forward != nil && (t.forward.Phase == phaseStopping || t.forward.SwitchingOver):
			return state, &Error{Code: perr.MirrorTopicBeingStopped, Text: fmt.Sprintf("topic %q is still being taken over: wait until it is STOPPED", name)}
		case mirroring(t.forward) && (t.reverse == nil || t.forward.DesiredMirrorType != Sync):
			// it never left its source, or an operator has since made it ASYNC
		case f.Select != nil && !f.Select(name):
			if !mirroring(t.forward) {
				state.skipped[name] = "it was not selected; name it to fail it back (--topics)"
			}
		case atSource && sourceID != ids[name]:
			state.conflicts = append(state.conflicts, name)
			state.skipped[name] = fmt.Sprintf("clusters %s and %s have different topics of this name, and each may hold the only copy of its records; "+
				"save what you need, delete the topic at one site and run the failback again", state.mirror.SourceClusterId, destination)
		case f.Select == nil && t.forward == nil && t.reverse == nil && own[name]:
			state.skipped[name] = "it belongs to this cluster and was mirrored in the other direction; name it to move it (--topics)"
		case f.Select == nil && t.step() == FailbackRejoin && t.forward != nil && t.forward.Verb == "stop":
			state.skipped[name] = "it was stopped without a failover or switchover; name it to fail it back (--topics)"
		case f.Select == nil && t.step() == FailbackRejoin && rivals[ids[name]] != "":
			state.conflicts = append(state.conflicts, name)
			state.skipped[name] = fmt.Sprintf("%s has also taken it over, and may hold acknowledged records that cluster %s lacks: "+
				"compare them with clusterctl audit compare, stop its producers, then name it to fail it back (--topics)", rivals[ids[name]], destination)
		case t.step() == FailbackRejoin && handedOver[ids[name]].Standing != "":
			state.conflicts = append(state.conflicts, name)
			state.skipped[name] = state.whyHandedOver(handedOver[ids[name]])
		case f.Select == nil && t.forward == nil && mirroring(t.reverse) && !started:
			state.skipped[name] = fmt.Sprintf("mirror %s already protects it in the other direction; name it to move it (--topics)", t.reverseMirror)
		default:
			state.topics = append(state.topics, t)
		}
	}
	return state, nil
}

// observeForward returns the topics of the mirror, and those that other mirrors of the destination are filling.
func (f Failback) observeForward(ctx context.Context, state *failbackState, ids map[string][16]byte) (map[string]*describedTopic, map[string]bool, error) {
	mirrors, err := f.Destination.Describe(ctx)
	if err != nil {
		return nil, nil, err
	}
	dropOldCopies(ids, mirrors)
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
	dropOldCopies(ids, mirrors)
	reverse := map[string]failbackTopic{}
	for _, m := range mirrors {
		named := m.MirrorName == f.ReverseMirror()
		if m.SourceClusterId != destination {
			if named {
				return nil, &Error{Code: perr.InvalidRequest, Text: fmt.Sprintf("mirror %s of cluster %s follows cluster %s, not %s: --stop its topics and --delete it there", m.MirrorName, source, m.SourceClusterId, destination)}
			}
			continue
		}
		if named {
			state.hasReverse, state.reverseHasPatterns = true, len(m.IncludePatterns) > 0
		}
		for _, t := range m.Topics {
			if old := reverse[t.TopicName].reverse; old == nil || mirroring(&t) || !mirroring(old) && t.Era > old.Era {
				reverse[t.TopicName] = failbackTopic{reverse: &t, reverseMirror: m.MirrorName}
			}
		}
	}
	if !state.hasReverse { // a list leaves out what ACLs hide, and a request by name does not
		_, err := f.Source.Describe(ctx, f.ReverseMirror())
		if refused, ok := errors.AsType[*Error](err); ok && refused.Code == perr.ClusterMirrorAuthorizationFailed {
			return nil, fmt.Errorf("cluster %s responded: %w", source, err)
		}
	}
	return reverse, nil
}

// dropOldCopies removes the copies of deleted topics from a cluster's topic ids, so that they stay deleted.
func dropOldCopies(ids map[string][16]byte, mirrors []messages.DescribeClusterMirrorsResponseMirror) {
	deleted := map[[16]byte]bool{}
	for _, m := range mirrors {
		for _, kept := range m.DeletedTopics {
			deleted[kept.TopicId] = true
		}
	}
	maps.DeleteFunc(ids, func(name string, id [16]byte) bool { return deleted[id] || strings.HasPrefix(name, oldCopyPrefix) })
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

func (r *failbackRun) result(s failbackState) FailbackResult {
	result := FailbackResult{FailbackNotice: r.told, Partitions: []FailbackPartition{}, Skipped: s.skipped, Conflicts: s.conflicts,
		Patterns: r.patterns, SourceOnly: r.sourceOnly, Reopened: r.returned, Transactions: r.transactions, UnlistedTransactions: r.unlistedTransactions}
	for _, t := range s.topics {
		if t.step() == FailbackSwitch {
			result.Prepared = append(result.Prepared, t.name)
		}
		for i, p := range t.reverse.Partitions {
			row := FailbackPartition{
				Topic: t.name, Partition: p.PartitionIndex, CopiedFrom: max(p.RejoinedAt, 0), CopiedTo: p.DestinationOffset,
				QuarantinedFrom: max(p.QuarantinedFrom, 0), QuarantinedTo: max(p.QuarantinedTo, 0),
			}
			if mirroring(t.forward) && i < len(t.forward.Partitions) {
				here := t.forward.Partitions[i]
				row.DestinationQuarantinedFrom, row.DestinationQuarantinedTo = max(here.QuarantinedFrom, 0), max(here.QuarantinedTo, 0)
			}
			result.Partitions = append(result.Partitions, row)
		}
	}
	return result
}
