package mirror

import (
	"slices"

	"lockstep/actors/core"
)

// A former writer can have topics that the new one does not. The mirror keeps them as it keeps the copies of deleted
// topics: read-only, under another name, and without a say in any decision (C17).

// Leftover is a topic that is writable here and has no acknowledged record that the source never had.
type Leftover struct {
	Topic      core.TopicID
	Name       string
	Partitions int32
	Epoch      core.LeaderEpoch // of its first partition
	// Deleted is set if the source took the topic over and has deleted it. Otherwise the topic has never accepted a write.
	Deleted bool
}

// MoveLeftovers moves topics aside if the mirror follows its source. It is answered with TopicsAnswered, which lists
// those that it moved. It needs image.FeatureLevel2.
type MoveLeftovers struct {
	Ref    core.RequestID
	Topics []Leftover
	// Starting is set if an operator is starting these topics, and so has said that the mirror is to follow its source.
	Starting bool
}

func (MoveLeftovers) isCommand() {}

func (s *State) decideLeftovers(now core.Now, c MoveLeftovers) (out outcome) {
	answer := TopicsAnswered{Ref: c.Ref}
	if !s.exists || s.alone() && !c.Starting && onlyFollowersMoveLeftovers {
		return reply(out, answer)
	}
	var rename RenameCopies
	for _, l := range c.Topics {
		ev := TopicAdded{Topic: l.Topic, Name: l.Name, Count: l.Partitions, Session: sessionAbove(l.Epoch)}
		old := s.topics[l.Topic]
		if old != nil {
			ev.Generation, ev.Era = old.Generation, old.Era
		}
		// An empty topic was created as a client asked, so it stays unless the source needs its name.
		nameNeeded := slices.ContainsFunc(s.patterns.Skipped, func(t SkippedTopic) bool { return t.Name == l.Name && t.Topic != l.Topic })
		if old != nil && old.phase() != Stopped || !l.Deleted && !nameNeeded {
			continue
		}
		w := s.turn(now, added(ev))
		w.out.Events = append(w.out.Events, ev)
		w.happen(LocalTopicMade{Topic: l.Topic}, TopicOrphaned{Topic: l.Topic, DeletedMs: max(now.Wall, 1)}, CopyMovedAside{Topic: l.Topic})
		w.tell()
		w.into(&out)
		rename.Topics = append(rename.Topics, l.Topic)
		answer.Topics = append(answer.Topics, TopicResult{Topic: l.Topic, Name: l.Name})
	}
	if len(rename.Topics) > 0 {
		out.Late = append(out.Late, rename)
		s.watch(&out) // the source may have topics of these names
	}
	return reply(out, answer)
}
