package mirror

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// A copy whose topic the source no longer has gives up its name when that is needed. The mirror journals the move and
// the controller renames the topic. A crash between the two is repaired on resume, and until then the creation of the
// new topic is refused and retried.

// promptRenames is how many copies can be renamed ahead of a failover without delaying it noticeably.
const promptRenames = 100

// FreeName tells a mirror that one of its copies keeps mirror By from creating a topic.
type FreeName struct {
	Topic core.TopicID
	By    core.MirrorName
}

// MoveBack tells a mirror that its stopped copy is about to get its former name again, so that the mirror does not repeat
// the move after a restart. It is answered with Answered, and needs image.FeatureLevel3.
type MoveBack struct {
	Ref   core.RequestID
	Topic core.TopicID
}

// RenameCopies asks the controller to move topics aside (controller.MoveAside), until it has.
type RenameCopies struct{ Topics []core.TopicID }

// renamesDeferred sets or, with zero, clears the time by which copies must be renamed.
type renamesDeferred struct{ deadline int64 }

func (renamesDeferred) isEvent()    {}
func (renamesDeferred) isVolatile() {}
func (FreeName) isCommand()         {}
func (MoveBack) isCommand()         {}
func (RenameCopies) isEffect()      {}

func (t *topic) movedAside() bool { return t.FormerName != "" }

// movable is false for a copy that this cluster has taken over, or may be about to.
func (t *topic) movable() bool { return t.phase() == Orphaned && t.Pending != pendingSwitchover }

// yieldsName reports whether the local topic of a source topic's name is a copy that can be moved aside now.
func (s *State) yieldsName(local LocalTopic) bool {
	if !local.Replaceable || !moveOldCopyAside {
		return false
	}
	if local.Mirror != s.name {
		return local.Deleted
	}
	holder := s.topics[local.ID]
	return holder != nil && holder.movable()
}

// willYieldName also counts a copy whose deletion the fetchers have yet to report. The source has given its name to
// another topic, so they will. An unused topic moves at the next discovery.
func (s *State) willYieldName(local LocalTopic) bool {
	return s.yieldsName(local) || local.Replaceable && local.Mirror == s.name && moveOldCopyAside || s.movesUnused(local)
}

func (s *State) moveAside(copies []*topic, out *outcome) {
	var rename RenameCopies
	for _, t := range copies {
		if !t.movedAside() {
			out.Events = append(out.Events, CopyMovedAside{Topic: t.Topic})
			rename.Topics = append(rename.Topics, t.Topic)
		}
	}
	if len(rename.Topics) > 0 {
		out.Late = append(out.Late, rename)
	}
}

func (s *State) decideFreeName(c FreeName) (out outcome) {
	if t := s.topics[c.Topic]; t != nil && t.movable() && (t.deleted() || c.By == s.name) && moveOldCopyAside {
		s.moveAside([]*topic{t}, &out)
	}
	return out
}

func (s *State) decideMoveBack(c MoveBack) (out outcome) {
	answer := Answered{Ref: c.Ref}
	switch t := s.topics[c.Topic]; {
	case t == nil || !t.movedAside():
	case t.phase() != Stopped:
		answer.Code, answer.Text = perr.InvalidClusterMirrorState, t.movedAsideRemedy()
	default:
		out.Events = append(out.Events, CopyMovedBack{Topic: t.Topic})
	}
	return reply(out, answer)
}

// freeNames moves the deleted copies that ending patterns cover, except those being stopped. Applications that come to
// this cluster then find what they would have found at the source: no topic, and a name that they can use.
func (s *State) freeNames(now core.Now, ended []string, stopped []core.TopicID, out *outcome) {
	covered := pattern.NewList(ended)
	copies := slices.DeleteFunc(s.sorted(), func(t *topic) bool {
		return !t.deleted() || !t.movable() || t.movedAside() || !covered.Match(t.Name) || slices.Contains(stopped, t.Topic) || !moveOldCopyAside
	})
	var moves outcome
	s.moveAside(copies, &moves)
	if len(copies) > promptRenames && len(stopped) > 0 {
		moves.Events, moves.Late = append(moves.Events, renamesDeferred{deadline: now.Mono + stopPatienceNs}), nil
	}
	out.Events, out.Late = append(out.Events, moves.Events...), append(out.Late, moves.Late...)
}

// freeLeavingName moves a copy whose deletion is confirmed after a switchover began. The other site may rejoin at once,
// and would mirror it as a topic.
func (w *turn) freeLeavingName() {
	if !w.t.movedAside() && pattern.NewList(w.s.patterns.Leaving).Match(w.t.Name) && moveOldCopyAside {
		w.happen(CopyMovedAside{Topic: w.t.Topic})
		w.out.Late = append(w.out.Late, RenameCopies{Topics: []core.TopicID{w.t.Topic}})
	}
}

// renameDeferred renames the copies once the topics in use have opened, or one of those has taken too long.
func (s *State) renameDeferred(now core.Now, topics []*topic, out *outcome) {
	opening := func(t *topic) bool { return t.phase() == Stopping || t.Pending == pendingSwitchover }
	if s.renameDeadline != 0 && (now.Mono >= s.renameDeadline || !slices.ContainsFunc(topics, opening)) {
		out.Events = append(out.Events, renamesDeferred{})
		s.renameAll(out)
	}
}

func (s *State) renameAll(out *outcome) {
	var rename RenameCopies
	for _, t := range s.sorted() {
		if t.movedAside() {
			rename.Topics = append(rename.Topics, t.Topic)
		}
	}
	if len(rename.Topics) > 0 {
		out.Late = append(out.Late, rename)
	}
}

func (t *topic) movedAsideRemedy() string {
	return fmt.Sprintf("the copy of source topic %q was moved aside: --stop topic %q, then --start the source topic by name. "+
		"The copy gets its name back; if another topic has taken that, save the copy's records and delete it before the --start", t.FormerName, t.Name)
}
