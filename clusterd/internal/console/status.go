package console

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/protocol/admin"
)

// view is an assessment as one client may see it. ACLs hide names; they never change a verdict or a count.
type view struct {
	*assessment
	asker access.Asker
	// kafkaFlags and httpFlags connect clusterctl to this site.
	kafkaFlags, httpFlags string
}

func (v view) seesMirror(name string) bool {
	return v.asker.May(access.Describe, access.ClusterMirror, name)
}

// sees follows DescribeClusterMirrors, which shows the topics in a mirror to whoever may describe the mirror.
func (v view) sees(t *topic) bool {
	return v.asker.May(access.Describe, access.Topic, t.name) || t.copied != nil && v.seesMirror(t.inbound.mirror)
}

func (v view) status() admin.Status {
	s := admin.Status{Site: v.site, TimeMs: v.now.Wall, Brokers: len(v.image.Brokers), LiveBrokers: len(v.image.Live()),
		Topics: map[admin.Protection]int{}, Links: v.links, Stages: v.stages, DeletedCopies: len(v.deleted), ServicePorts: v.servicePorts()}
	for _, t := range v.topics {
		if s.Topics[t.decisive.state]++; !v.sees(t) {
			s.HiddenTopics++
		}
	}
	findings := v.sortedFindings(func(*finding) bool { return true })
	s.Problems = append(v.problems(findings), slices.Concat(v.throttles(), v.clientProblems())...)
	s.Verdict, s.Headline = v.verdict(s.Topics, findings)
	s.Detail, s.AutomaticFailover = v.explain(s), v.automaticFailover()
	s.Standing, s.LastMove = v.standing(s), v.lastMove()
	return s
}

func (a *assessment) lastMove() (last *admin.Move) {
	for _, t := range a.topics {
		writable := !t.readOnly && !a.image.Sync[t.id].Fence.Moved
		if d := t.copied; d != nil && writable && d.MovedAtMs != 0 && (last == nil || d.MovedAtMs > last.TimeMs) {
			last = &admin.Move{TimeMs: d.MovedAtMs, From: t.inbound.source, Verb: d.Verb.String(), Automatic: d.MovedAutomatically}
		}
	}
	return last
}

// clause is a finding's title for use inside a sentence.
func (v view) clause(f *finding) string {
	if f.condition == mixedStreams {
		return v.words(f).Replace(f.title)
	}
	return v.words(f).Replace(strings.ToLower(f.title[:1]) + f.title[1:])
}

// explain states exactly what the verdict rests on.
func (v view) explain(s admin.Status) string {
	safe := s.Topics[admin.ProtectionFull]
	switch {
	case safe > 0:
	case s.Verdict == admin.ProtectionBlocked:
		return "Producers get timeouts or errors instead of acks. This site cannot confirm that any topic is protected now."
	case s.Verdict == admin.ProtectionUnknown:
		return "This site cannot tell whether the newest acknowledged records are at two sites."
	default:
		return "No topic is known to have all of its acknowledged records on disk at two sites."
	}
	var until int64
	source := false
	for _, t := range v.topics {
		switch {
		case t.decisive.state != admin.ProtectionFull:
		case !t.readOnly:
			source = true
		case until == 0 || t.copied.T.Clock < until:
			until = t.copied.T.Clock
		}
	}
	text := fmt.Sprintf("For %d of %s, every record acknowledged with acks=all", safe, count(len(v.topics), "topic"))
	if until != 0 {
		text += " up to " + instant(until)
	}
	text += " is on disk at two sites."
	if source {
		text += " Only the destination can tell whether group offsets are current."
	}
	return text
}

// Standing returns the verdict and its summary, which name no topic. In a multi-node site, call it on the controller.
func (c *Console) Standing() (admin.Protection, admin.Standing) {
	s := view{assessment: c.current()}.status()
	return s.Verdict, s.Standing
}
