package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Tail is a range of records, from From up to but not including To, that only one cluster has.
type Tail struct {
	Cluster   string `json:"cluster"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	// Contested is set if the range may hold acknowledged records, and Acknowledged if it is known to.
	Contested    bool `json:"contested"`
	Acknowledged bool `json:"acknowledged"`
}

// AcceptanceNeeded is the error of a Pair or Failback that would quarantine acknowledged records. Running it again with
// AcceptSource gives them up. It wraps an *Error. The ranges of DIVERGED topics are only in its text.
type AcceptanceNeeded struct {
	Tails []Tail
	text  string
}

func (e *AcceptanceNeeded) Error() string { return e.Unwrap().Error() }

func (e *AcceptanceNeeded) Unwrap() error {
	return &Error{Code: perr.InvalidClusterMirrorState, Text: e.text}
}

const acceptRemedy = "Repeat with --accept-source to move these records to quarantine, or leave their topics out with --topics"

// askAboutTails lists what the starts that are still due would quarantine at either cluster, and refuses if the
// operator has not accepted it.
func (m *mover) askAboutTails(ctx context.Context, p plan) error {
	var list tailList
	for _, step := range []FailbackStep{FailbackRejoin, FailbackProtect} {
		topics := slices.DeleteFunc(slices.Clone(p.topics), func(t plannedTopic) bool { return t.step() != step || mirroring(t.away.record) })
		tails, unlisted, err := m.findTails(ctx, p, step, topics, nil)
		if err != nil {
			return err
		}
		list.grown = list.grown || unlisted
		for _, t := range topics {
			list.add(m, p, t, tails[t.name])
			list.grown = list.grown || slices.ContainsFunc(tails[t.name], m.exceedsTakeoverList)
		}
	}
	if err := list.refusal(); err != nil {
		return err
	}
	m.announce(list.all)
	return nil
}

// exceedsTakeoverList finds records that were not shown before a takeover. The cluster cannot tell for a partition
// whose whole log it listed then.
func (m *mover) exceedsTakeoverList(tail Tail) bool {
	return tail.Contested && (m.previewed || len(m.givenUp) > 0) && !slices.ContainsFunc(m.givenUp, func(shown Tail) bool {
		return shown.Topic == tail.Topic && shown.Partition == tail.Partition && shown.From <= tail.From
	})
}

// tailList collects the records that are at stake.
type tailList struct {
	all, contested []Tail
	findings       []string
	unaccepted     bool
	grown          bool // it has more than the operator was shown before accepting
}

func (l *tailList) add(m *mover, p plan, t plannedTopic, tails []Tail) {
	l.all = append(l.all, tails...)
	if slices.ContainsFunc(tails, func(tail Tail) bool { return tail.Contested }) {
		l.unaccepted = l.unaccepted || !m.accepts(t)
		l.contested, l.findings = append(l.contested, tails...), append(l.findings, m.finding(p, t, tails))
	}
}

// refusal is nil if the operator has accepted all that needs it.
func (l *tailList) refusal() error {
	lines := slices.Clone(l.findings)
	if l.grown {
		lines = append(lines, "This is more than the last list showed, so --accept-source does not apply. If producers still write there, stop them first")
	} else if !l.unaccepted {
		return nil
	}
	return &AcceptanceNeeded{Tails: l.contested, text: strings.Join(append(lines, acceptRemedy), "\n")}
}

// takeover is the stopped mirror that made the topic writable last, or nil if that is not known.
func (t plannedTopic) takeover() *describedTopic {
	if t.step() == FailbackRejoin {
		return t.away.record
	}
	return t.home.record
}

func (m *mover) finding(p plan, t plannedTopic, tails []Tail) string {
	cause, records := "was not handed over", "records, which may have been acknowledged"
	if takeover := t.takeover(); takeover != nil && takeover.Verb == "failover" {
		cause = "was not SYNC at the failover"
	}
	var count int64
	var ranges []string
	for _, tail := range tails {
		if tail.Acknowledged {
			records = "acknowledged records"
		}
		count += tail.To - tail.From
		ranges = append(ranges, fmt.Sprintf("partition %d offsets %d to %d", tail.Partition, tail.From, tail.To-1))
	}
	finding := fmt.Sprintf("topic %q %s, and only cluster %s has its last %s (%d offset(s): %s)", t.name, cause, tails[0].Cluster, records, count, strings.Join(ranges, ", "))
	if t.step() == FailbackProtect && m.keep != nil {
		finding += m.keep(p, t)
	}
	return finding
}

// findTails asks the cluster that is about to become a mirror what it would cut, by topic. unlisted says that
// this is more than the operator was shown before accepting.
func (m *mover) findTails(ctx context.Context, p plan, step FailbackStep, topics []plannedTopic, shared []sharedEnd) (tails map[string][]Tail, unlisted bool, _ error) {
	at, _ := p.sides(step)
	tails = map[string][]Tail{}
	for _, accept := range []bool{true, false} {
		req := &messages.AddTopicsToMirrorRequest{Version: 1, MirrorName: at.name, TimeoutMs: 30000,
			CompareTopics: m.namesAccepted(topics, accept), AcceptSource: accept, CommandId: m.commandID, SharedEnds: shared}
		if len(req.CompareTopics) == 0 {
			continue
		}
		res, err := ask[*messages.AddTopicsToMirrorResponse](ctx, at.client, req)
		if err != nil {
			return nil, false, err
		}
		errs := []error{refusal(res.ErrorCode, res.ErrorMessage)}
		if errs[0] == nil && len(res.Topics) == 0 {
			tails, err = estimateTails(ctx, at, topics)
			return tails, false, err
		}
		for _, t := range res.Topics {
			errs = append(errs, refusal(t.ErrorCode, t.ErrorMessage))
		}
		if err := errors.Join(errs...); err != nil {
			return nil, false, fmt.Errorf("cluster %s responded: %w", at.cluster, err)
		}
		for _, t := range res.Tails {
			tails[t.TopicName] = append(tails[t.TopicName], Tail{at.cluster, t.TopicName, t.Partition, t.From, t.To, t.Contested, t.Acknowledged})
			unlisted = unlisted || t.Unlisted
		}
	}
	return tails, unlisted, nil
}

// namesAccepted names the topics whose tails the operator has accepted, or the others.
func (m *mover) namesAccepted(topics []plannedTopic, accepted bool) (names []string) {
	for _, t := range topics {
		if m.accepts(t) == accepted {
			names = append(names, t.name)
		}
	}
	return names
}

// estimateTails stands in for a cluster of an older release, which cuts its log after any failover without asking.
func estimateTails(ctx context.Context, at *siteState, topics []plannedTopic) (map[string][]Tail, error) {
	tails := map[string][]Tail{}
	for _, t := range topics {
		takeover := t.takeover()
		if _, exists := at.ids[t.name]; !exists || takeover == nil || takeover.Verb != "failover" {
			continue
		}
		ends, err := at.client.endOffsets(ctx, t.name, logEnds)
		var committed map[int32]int64
		if err == nil {
			committed, err = at.client.endOffsets(ctx, t.name, highWatermarks)
		}
		// A new leader confirms its high watermark only after a report from every SYNC mirror, which may never come.
		if err != nil && (ends == nil || !errors.Is(err, kerr.OffsetNotAvailable)) {
			return nil, fmt.Errorf("list the offsets of topic %q at cluster %s: %w", t.name, at.cluster, err)
		}
		for _, index := range slices.Sorted(maps.Keys(ends)) {
			tail, armed := Tail{Cluster: at.cluster, Topic: t.name, Partition: index, To: ends[index]}, false
			if int(index) < len(takeover.Partitions) {
				tail.From, armed = max(takeover.Partitions[index].DestinationOffset, 0), takeover.Partitions[index].Armed
			}
			tail.Acknowledged = committed[index] > tail.From
			tail.Contested = tail.Acknowledged || !armed || !at.held[t.name].Gated
			if tail.From < tail.To {
				tails[t.name] = append(tails[t.name], tail)
			}
		}
	}
	return tails, nil
}
