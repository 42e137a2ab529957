package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

const (
	planPoll        = 100 * time.Millisecond
	pollPerTopic    = 300 * time.Microsecond
	maxPlanPoll     = 3 * time.Second
	throttleSetting = "replication.throttled.rate"
)

type describedPartition = messages.DescribeClusterMirrorsResponsePartition

// plan leads to one state: home takes the writes of the topics, and away has SYNC copies. A topic that away leads
// first makes home its follower, and then switches over. Pair, Failback and Rejoin differ in how they choose home and the topics.
type plan struct {
	home, away *siteState
	topics     []plannedTopic
}

// pollInterval grows with the topics, because both sites describe them all in each round while they are busy moving them.
func (p plan) pollInterval() time.Duration {
	if p.home == nil {
		return planPoll
	}
	return min(max(planPoll, time.Duration(max(len(p.home.ids), len(p.away.ids)))*pollPerTopic), maxPlanPoll)
}

// plannedTopic is one topic at both sites.
type plannedTopic struct {
	name       string
	home, away holding
	// homeLeads is the result of Compare, or the caller's choice in a conflict.
	homeLeads bool
}

func planTopic(name string, home, away *siteState) plannedTopic {
	t := plannedTopic{name: name, home: home.held[name], away: away.held[name]}
	t.homeLeads = t.order() == standing.Lead
	return t
}

func (t plannedTopic) order() standing.Order { return standing.Compare(t.home.Side, t.away.Side) }

func (t plannedTopic) switching() bool { return t.home.Holds == standing.HoldsInTransit }

func (t plannedTopic) step() FailbackStep {
	switch {
	case mirroring(t.home.record) && (inSync(t.home.record) || t.switching()):
		return FailbackSwitch
	case mirroring(t.home.record):
		return FailbackCatchUp
	case mirroring(t.away.record) && inSync(t.away.record):
		return FailbackDone
	case mirroring(t.away.record), t.homeLeads:
		return FailbackProtect
	default:
		return FailbackRejoin
	}
}

// follower is the topic at the site that copies it in a step.
func (t plannedTopic) follower(step FailbackStep) holding {
	if step < FailbackProtect {
		return t.home
	}
	return t.away
}

// sides returns the site that copies in a step, and its source.
func (p plan) sides(step FailbackStep) (follower, leader *siteState) {
	if step < FailbackProtect {
		return p.home, p.away
	}
	return p.away, p.home
}

// next returns the earliest step that any topic is at, and the topics that are at it.
func (p plan) next() (step FailbackStep, topics []plannedTopic) {
	step = FailbackDone
	for _, t := range p.topics {
		if t.step() < step {
			step, topics = t.step(), nil
		}
		if t.step() == step {
			topics = append(topics, t)
		}
	}
	return step, topics
}

// mover carries plans out, and is what one command remembers between them.
type mover struct {
	commandID int64
	accepted  map[string]FailbackStep // by topic, the step whose tail the operator gives up
	settings  settingsWait
	aside     []leftover // those that a site was asked to move aside
	previewed bool       // a takeover has listed what it gives up, which may be nothing
	givenUp   []Tail     // what the operator accepted before a DIVERGED copy took over
	// switchRefusals counts the switchovers that were refused as a whole.
	switchRefusals int
	// announce is called with the records that are about to move to quarantine, and may be called with them again.
	announce func([]Tail)
	// keep says how to keep the records that away would give up.
	keep func(plan, plannedTopic) string
}

// consent gives up the tails that are at stake in this plan if grant is set. It lapses when a topic moves on.
func (m *mover) consent(p plan, grant bool) {
	for _, t := range p.topics {
		if grant {
			m.accepted[t.name] = t.step()
		} else if !m.accepts(t) {
			delete(m.accepted, t.name)
		}
	}
}

func (m *mover) accepts(t plannedTopic) bool { return m.accepted[t.name] == t.step() }

// follow makes the follower of a step copy the topics as SYNC, and returns those that it started. It starts them by name,
// which leaves the mirror's patterns unchanged. Call askAboutTails first.
func (m *mover) follow(ctx context.Context, p plan, step FailbackStep, topics []plannedTopic) (started []string, _ error) {
	at, _ := p.sides(step)
	var idle []plannedTopic
	for _, t := range topics {
		if h := t.follower(step); !mirroring(h.record) {
			idle = append(idle, t)
		} else if err := at.promote(ctx, h); err != nil {
			return nil, err
		}
	}
	for _, accept := range []bool{false, true} {
		req := SyncStart(at.name, m.namesAccepted(idle, accept))
		if len(req.Topics) == 0 {
			continue
		}
		req.AcceptSource, req.CommandId = accept, m.commandID
		results, err := at.client.start(ctx, req)
		for _, r := range results {
			if r.Err == nil {
				started = append(started, r.Topic)
			}
		}
		// A pattern or the automatic rejoin may have been quicker.
		if err := errors.Join(err, topicErrors(results, perr.MirrorTopicNotStopped)); err != nil {
			return started, fmt.Errorf("cluster %s responded: %w", at.cluster, err)
		}
	}
	return started, nil
}

// promote makes sure that a mirrored topic is on its way to SYNC.
func (s *siteState) promote(ctx context.Context, h holding) error {
	t := h.record
	if t.Paused || t.State == "PAUSED" {
		return stateRefusal("topic %q is paused: run --resume --mirror %s at cluster %s, then repeat the command", t.TopicName, wire.ShellQuote(h.mirror), s.cluster)
	}
	if h.Ahead || t.Phase == phaseFailed {
		repair := "--recover"
		if t.Phase == phaseDiverged {
			repair += " --accept-source"
		}
		return stateRefusal("topic %q of mirror %s at cluster %s is %s: %s; repair it there (%s --mirror %[2]s --topics %[1]s), then repeat the command",
			wire.ShellQuote(t.TopicName), wire.ShellQuote(h.mirror), s.cluster, t.Phase, text(t.ErrorMessage), repair)
	}
	if t.DesiredMirrorType == Sync {
		return nil
	}
	results, err := s.client.AlterType(ctx, h.mirror, []string{t.TopicName}, Sync)
	return errors.Join(err, topicErrors(results))
}

// maxSwitchRefusals allows a mirror about three seconds to learn of a topic that was just created or deleted.
const maxSwitchRefusals = 30

// switchOver moves the writes of SYNC topics home.
func (m *mover) switchOver(ctx context.Context, p plan, topics []plannedTopic) error {
	return byMirror(topics, FailbackSwitch, func(t plannedTopic) bool { return !t.switching() }, func(mirror string, names []string) error {
		results, err := p.home.client.SwitchTopics(ctx, mirror, names)
		// A mirror with a witness moves as a whole, and its topics may have changed since they were read.
		if refused, ok := errors.AsType[*Error](err); ok && refused.Code == perr.InvalidClusterMirrorState && m.switchRefusals < maxSwitchRefusals {
			m.switchRefusals++
			return errors.New(refused.Text)
		}
		// A topic that has just lost SYNC goes back to the previous step.
		return errors.Join(err, topicErrors(results, perr.MirrorTopicBeingStopped, perr.InvalidClusterMirrorState))
	})
}

// byMirror calls send once for each mirror that copies some of the selected topics in a step.
func byMirror(topics []plannedTopic, step FailbackStep, selected func(plannedTopic) bool, send func(mirror string, names []string) error) (err error) {
	names := map[string][]string{}
	for _, t := range topics {
		if h := t.follower(step); mirroring(h.record) && selected(t) {
			names[h.mirror] = append(names[h.mirror], t.name)
		}
	}
	for _, mirror := range sorted(names) {
		err = errors.Join(err, send(mirror, names[mirror]))
	}
	return err
}

// reopen lets home accept writes again for topics that it had handed over.
func (p plan) reopen(ctx context.Context, topics []sourceTopic) error {
	names := map[string][]string{}
	witnessed := p.home.failover()
	for _, t := range topics {
		// The forced release skips the witness, and nothing in this plan would stop the other site of that pair.
		ofPair := witnessed.Witness && (t.SuccessorMirror == witnessed.Mirror || t.SuccessorCluster == witnessed.Peer)
		turnedOff := p.home.patternsOf(t.SuccessorCluster, t.SuccessorMirror).Witnessed
		taker := t.SuccessorCluster
		if onward := p.away.held[t.TopicName].source; witnessed.Witness && onward.Standing == standingSuperseded && onward.SuccessorCluster == witnessed.Peer {
			ofPair, taker = true, witnessed.Peer // away has passed the topic on
		}
		if (ofPair || turnedOff) && taker != p.away.cluster {
			return stateRefusal("cluster %s, the other site of its pair, has taken topic %q over from cluster %s: run --pair --mirror %s at cluster %[3]s first. "+
				"If cluster %[1]s is lost for good, run --release-sync --force --mirror %[5]s there instead",
				taker, t.TopicName, p.home.cluster, wire.ShellQuote(cmp.Or(witnessed.Mirror, t.SuccessorMirror)), wire.ShellQuote(t.SuccessorMirror))
		}
		if t.Standing == standingSuperseded {
			names[t.SuccessorMirror] = append(names[t.SuccessorMirror], t.TopicName)
		}
	}
	for _, mirror := range sorted(names) {
		release, err := p.home.client.Release(ctx, mirror, names[mirror], ReleaseOptions{Force: true})
		if err := errors.Join(err, topicErrors(release.Topics)); err != nil {
			return fmt.Errorf("make topics %q writable at cluster %s: %w", names[mirror], p.home.cluster, err)
		}
	}
	return nil
}

// summarize says what a step is waiting for.
func summarize(step FailbackStep, topics []plannedTopic) string {
	var lag int64
	problem := ""
	for _, t := range topics {
		waiting := t.follower(step).record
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

// throttle names the limit of a follower that is behind, because it may be below the rate of the writes.
func (p plan) throttle(ctx context.Context, step FailbackStep, topics []plannedTopic) string {
	at, _ := p.sides(step)
	for _, t := range topics {
		h := t.follower(step)
		if !mirroring(h.record) || !slices.ContainsFunc(h.record.Partitions, func(p describedPartition) bool { return p.Lag > 0 }) {
			continue
		}
		if rate := at.throttledRate(ctx, h.mirror); rate != "" {
			return fmt.Sprintf("; mirror %s at cluster %s has %s=%s", h.mirror, at.cluster, throttleSetting, rate)
		}
		break
	}
	return ""
}

// throttledRate is "" if the mirror has no limit. It only adds to a message, so settings that cannot be read count as none.
func (s *siteState) throttledRate(ctx context.Context, mirror string) string {
	settings, _ := s.client.mirrorSettings(ctx, mirror)
	return ThrottledRate(settings)
}

// ThrottledRate returns the limit in a mirror's settings, or "" if it has none. Kafka's tools write that as the largest number.
func ThrottledRate(settings map[string]string) string {
	if rate, _ := properties.MirrorSetting(settings, throttleSetting); rate != strconv.FormatInt(math.MaxInt64, 10) {
		return rate
	}
	return ""
}

func stateRefusal(format string, args ...any) error {
	return &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf(format, args...)}
}

func permanent(err error) bool {
	var refused *Error
	return errors.As(err, &refused) && (!refused.Code.Retriable() || refused.Code == perr.InconsistentTopicId) || errors.Is(err, kerr.SaslAuthenticationFailed)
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
