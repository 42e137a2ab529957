package mirror

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// ForgetTakeover says that the other site follows this one, or has taken the writes back. Answered with TopicsAnswered.
type ForgetTakeover struct{ Ref core.RequestID }

func (ForgetTakeover) isCommand() {}

// isActingWriter reports whether this site serves the clients because of a takeover, whatever has become of its topics (V44).
func (s *State) isActingWriter() bool {
	p := s.currentPatterns()
	if !s.exists || !p.TookOver || p.StopIsLatest || s.follows() {
		return false
	}
	for _, t := range s.topics {
		if Heard(t.Heard) == HeardRefused {
			return false
		}
	}
	return true
}

func (s *State) decideForgetTakeover(c ForgetTakeover) (out outcome) {
	if next := s.currentPatterns(); s.exists && next.TookOver {
		next.TookOver = false
		s.setPatterns(next, &out)
	}
	return reply(out, TopicsAnswered{Ref: c.Ref})
}

// keepsWriterRole refuses patterns at the site that takes the writes, unless the command has started a topic. Otherwise
// each site would follow the other: the pair would never be ready, and an empty standby would overwrite the writer's ACLs.
func (s *State) keepsWriterRole(c StartTopics, answer *TopicsAnswered) bool {
	writer := s.isActingWriter() || c.Writes && !s.follows()
	started := slices.ContainsFunc(answer.Topics, func(t TopicResult) bool { return t.Code == perr.None })
	if !c.KeepRole || !writer || started || len(c.Include) == 0 || !writerTakesNoPatterns {
		return false
	}
	if !slices.ContainsFunc(answer.Topics, func(t TopicResult) bool { return !t.Loop }) { // or the topics have their own reasons
		answer.Code, answer.Text = perr.InvalidClusterMirrorState, fmt.Sprintf("this cluster takes the writes of mirror %s, and the patterns would make it "+
			"a standby too: run the command at cluster %s, or run clusterctl mirrors --pair", s.name, s.source)
	}
	return true
}

// refuseExclusion keeps the writer from excluding a topic that the other site has yet to rejoin. That site must copy it to end
// its handover, and a copy that no pattern selects would keep the pair from becoming ready (V12).
func (s *State) refuseExclusion(c AlterPatterns) string {
	if !c.KeepRole || !s.witnessed || !s.isActingWriter() {
		return ""
	}
	excluded := pattern.NewSet(c.Exclude)
	for _, t := range s.sorted() {
		if !t.deleted() && t.verb() != VerbStop && excluded.Match(t.Name) {
			return fmt.Sprintf("this cluster has taken topic %q over, and cluster %s has not rejoined yet: exclude it there once it is the standby", t.Name, s.source)
		}
	}
	return ""
}
