package mirror

import "lockstep/actors/core"

// A former writer can have topics that the new one does not. The mirror keeps them as it keeps the copies of deleted
// topics: read-only, under another name, and without a say in any decision (C17).

// Leftover is a topic that is writable here and that the source lacks. Either the source took it over and has deleted it,
// or it has never accepted a write.
type Leftover struct {
	Topic      core.TopicID
	Name       string
	Partitions int32
	Epoch      core.LeaderEpoch // of its first partition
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
	// The source has taken these topics over since this site did, so it no longer matters how it responded then.
	handedOver := make(map[core.TopicID]bool, len(c.Topics))
	for _, l := range c.Topics {
		handedOver[l.Topic] = true
	}
	if !s.exists || s.aloneApartFrom(handedOver) && !c.Starting && onlyFollowersMoveLeftovers {
		return reply(out, answer)
	}
	answer.Topics = s.moveLeftovers(now, c.Topics, &out)
	return reply(out, answer)
}

// movesUnused reports whether a never written topic of the standby gives its name to the writer's, which it would leave unprotected.
func (s *State) movesUnused(local LocalTopic) bool {
	return local.Unused != Leftover{} && s.witnessed && !s.alone() && unusedTopicYieldsName
}

func (s *State) moveLeftovers(now core.Now, topics []Leftover, out *outcome) (moved []TopicResult) {
	var rename RenameCopies
	for _, l := range topics {
		ev := TopicAdded{Topic: l.Topic, Name: l.Name, Count: l.Partitions, Session: sessionAbove(l.Epoch)}
		old := s.topics[l.Topic]
		if old != nil {
			ev.Generation, ev.Era = old.Generation, old.Era
		}
		if old != nil && old.phase() != Stopped {
			continue
		}
		w := s.turn(now, added(ev))
		w.out.Events = append(w.out.Events, ev)
		w.happen(LocalTopicMade{Topic: l.Topic}, TopicOrphaned{Topic: l.Topic, DeletedMs: max(now.Wall, 1)}, CopyMovedAside{Topic: l.Topic})
		w.tell()
		w.into(out)
		rename.Topics = append(rename.Topics, l.Topic)
		moved = append(moved, TopicResult{Topic: l.Topic, Name: l.Name})
	}
	if len(rename.Topics) > 0 {
		out.Late = append(out.Late, rename)
		s.watch(out) // the source may have topics of these names
	}
	return moved
}
