package registration

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/perr"
)

// Sender is the origin of a destination's command. The zero value is not checked and binds nothing; it is for
// transports that do their own access control.
type Sender struct {
	Principal access.Principal
	Binds     bool // an unbound mirror becomes bound to Principal
}

// AdoptMirror binds a mirror that registered without a principal, as under the first release. It has no answer.
type AdoptMirror struct {
	Key    core.MirrorKey
	Sender Sender
}

// RebindMirror is the operator's change of a mirror's principal. Answered with RebindAnswered.
type RebindMirror struct {
	Ref       core.RequestID
	Mirror    core.MirrorName
	Principal access.Principal
	DryRun    bool
}

// RebindAnswered answers RebindMirror.
type RebindAnswered struct {
	Ref      core.RequestID
	Code     perr.Code
	Text     string
	Cluster  core.ClusterID
	Previous access.Principal
}

func (AdoptMirror) isCommand()   {}
func (RebindMirror) isCommand()  {}
func (RebindAnswered) isEffect() {}

// ReplyTo implements core.Reply.
func (e RebindAnswered) ReplyTo() core.RequestID { return e.Ref }

// Admits reports whether a mirror is unbound or bound to the principal.
func (l Ledger) Admits(key core.MirrorKey, principal access.Principal) bool {
	bound := l.Principals[key]
	return bound == "" || bound == principal
}

// WrongPrincipal explains a denial without revealing the bound principal.
func WrongPrincipal(key core.MirrorKey, principal access.Principal) string {
	return fmt.Sprintf("mirror %q is bound to a principal other than %s: log in as the user that registered it, or run clusterctl mirrors --rebind on the source", key.Mirror, principal)
}

// bindable reports whether a mirror holds its name, or was forgotten while acks still wait for its lease to end.
func (s *State) bindable(key core.MirrorKey) bool {
	if m, known := s.mirrors[key]; !known || m.owner {
		return m.owner
	}
	return s.tallies[key].gating > 0
}

func (s *State) principals() map[core.MirrorKey]access.Principal {
	all := map[core.MirrorKey]access.Principal{}
	for key, m := range s.mirrors {
		if s.bindable(key) {
			all[key] = m.principal
		}
	}
	return all
}

// decideFrom decides a destination's command if its sender may act for the mirror. The binding is journaled together
// with the first registration, so that two principals cannot both register an unbound mirror.
func (s *State) decideFrom(key core.MirrorKey, from Sender, cmd Command, decide func(*State) outcome) outcome {
	current := s.mirrors[key].principal
	if current != "" && s.bindable(key) {
		if from.Principal != "" && from.Principal != current && onlyBoundPrincipal {
			return denied(cmd, WrongPrincipal(key, from.Principal))
		}
		return decide(s)
	}
	bound := MirrorBound{Cluster: key.Cluster, Mirror: key.Mirror}
	if from.Binds {
		bound.Principal = string(from.Principal)
	} else if current == "" {
		return decide(s)
	}
	draft := *s
	draft.mirrors = maps.Clone(s.mirrors)
	draft.applyBound(bound)
	out := decide(&draft)
	out.Events = slices.Insert(out.Events, 0, Event(bound))
	if !s.after(out.Events).bindable(key) {
		return decide(s)
	}
	out.Late = slices.Insert(out.Late, 0, Effect(PublishLedger{}))
	return out
}

func denied(cmd Command, why string) (out outcome) {
	const code = perr.ClusterAuthorizationFailed
	switch c := cmd.(type) {
	case RegisterTopic:
		return reply(out, RegisterAnswered{Ref: c.Ref, Topic: c.Topic, Name: c.Name, Code: code, Text: why})
	case UnregisterTopic:
		return reply(out, UnregisterAnswered{Ref: c.Ref, Topic: c.Topic, Name: c.Name, Code: code, Text: why})
	case SupersedeTopic:
		return reply(out, SupersedeAnswered{Ref: c.Ref, Topic: c.Topic, Name: c.Name, Code: code, Text: why})
	case RegisterPatterns:
		return reply(out, PatternsAnswered{Ref: c.Ref, Code: code, Text: why})
	default:
		return out
	}
}

func (s *State) decideRebind(c RebindMirror) (out outcome) {
	key, known := s.owner(c.Mirror)
	if !known {
		return reply(out, RebindAnswered{Ref: c.Ref, Code: perr.UnknownClusterMirror,
			Text: fmt.Sprintf("cluster %s has no synchronous registration of mirror %q: run this on the source", s.cluster, c.Mirror)})
	}
	previous := s.mirrors[key].principal
	if !c.DryRun && previous != c.Principal {
		out.Events = []Event{MirrorBound{Cluster: key.Cluster, Mirror: key.Mirror, Principal: string(c.Principal)}}
		out.Late = []Effect{PublishLedger{}}
	}
	return reply(out, RebindAnswered{Ref: c.Ref, Cluster: key.Cluster, Previous: previous})
}

func (s *State) applyBound(ev MirrorBound) {
	key := core.MirrorKey{Cluster: ev.Cluster, Mirror: ev.Mirror}
	m := s.mirrors[key]
	m.principal = access.Principal(ev.Principal)
	s.mirrors[key] = m
}
