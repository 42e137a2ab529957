package controller

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

// maxDeletions bounds the record of deleted topics. A mirror that asks about an older deletion gets no confirmation.
const maxDeletions = 20_000

// ConfirmDeletions asks which of the topics were deleted here. A cluster that was restored from a backup lacks topics
// too, so their absence alone proves nothing. Answered with DeletionsConfirmed.
type ConfirmDeletions struct {
	Ref    core.RequestID
	Topics []core.TopicID
}

// DeletionsConfirmed answers ConfirmDeletions.
type DeletionsConfirmed struct {
	Ref    core.RequestID
	Topics []core.TopicID
	Times  []DeletionTime // of those for which one is recorded
}

// DeletionTime says when a topic was deleted.
type DeletionTime struct {
	Topic       core.TopicID
	AtMs, AgeMs int64
}

// MoveAside renames topics to their core.OldCopyName. It skips those that do not exist or have that name already.
// Answered with Done.
type MoveAside struct {
	Ref    core.RequestID
	Topics []core.TopicID
}

// MoveBack undoes MoveAside for one topic. It needs image.FeatureLevel3. Answered with Done.
type MoveBack struct {
	Ref   core.RequestID
	Topic core.TopicID
	Name  string // the former name, which an old copy's name may hold only in part
}

func (ConfirmDeletions) isCommand()  {}
func (MoveAside) isCommand()         {}
func (MoveBack) isCommand()          {}
func (DeletionsConfirmed) isEffect() {}

// ReplyTo implements core.Reply.
func (e DeletionsConfirmed) ReplyTo() core.RequestID { return e.Ref }

func (s *State) confirmDeletions(c ConfirmDeletions, now core.Now) outcome {
	asked, answer := make(map[core.TopicID]bool, len(c.Topics)), DeletionsConfirmed{Ref: c.Ref}
	for _, id := range c.Topics {
		asked[id] = s.topics[id] == nil // a mirror can bring a deleted topic back under its id
	}
	for _, d := range s.deletions {
		if !asked[d.topic] {
			continue
		}
		answer.Topics = append(answer.Topics, d.topic)
		if d.atMs != 0 {
			answer.Times = append(answer.Times, DeletionTime{Topic: d.topic, AtMs: d.atMs, AgeMs: now.Wall - d.atMs})
		}
	}
	return reply(outcome{}, answer)
}

type deletion struct {
	topic core.TopicID
	atMs  int64 // 0 if unknown
}

func (s *State) deletionIndex(id core.TopicID) int {
	return slices.IndexFunc(s.deletions, func(d deletion) bool { return d.topic == id })
}

func (s *State) noteDeletion(ev TopicDeleted) {
	if i := s.deletionIndex(ev.Topic); i >= 0 {
		s.deletions = slices.Delete(s.deletions, i, i+1)
	}
	if ev.AtWriter {
		s.deletions = append(s.deletions[max(0, len(s.deletions)+1-maxDeletions):], deletion{ev.Topic, ev.AtMs})
	}
}

// deletionLists returns the deletions as a snapshot has them. It has no times if none is known, so that the snapshots of
// earlier releases keep their bytes.
func (s *State) deletionLists() (topics []core.TopicID, times []int64) {
	timed := slices.ContainsFunc(s.deletions, func(d deletion) bool { return d.atMs != 0 })
	for _, d := range s.deletions {
		if topics = append(topics, d.topic); timed {
			times = append(times, d.atMs)
		}
	}
	return topics, times
}

func (s *State) setDeletions(topics []core.TopicID, times []int64) {
	for i, id := range topics {
		d := deletion{topic: id}
		if i < len(times) {
			d.atMs = times[i]
		}
		s.deletions = append(s.deletions, d)
	}
}

func (s *State) moveAside(c MoveAside) (out outcome) {
	if level := s.featureLevel(); level < image.FeatureLevel2 {
		return reply(out, Done{Ref: c.Ref, Code: perr.UnsupportedVersion,
			Text: fmt.Sprintf("the site is at feature level %d and cannot move topics aside; upgrade clusterd on every node", level)})
	}
	var facts []image.Fact
	for _, id := range c.Topics {
		if t := s.topics[id]; t != nil && !core.IsOldCopy(t.name) {
			event, fact := s.renaming(t, core.OldCopyName(t.name, id))
			out.Events, facts = append(out.Events, event), append(facts, fact)
		}
	}
	if len(facts) > 0 {
		out = publish(out, facts...)
	}
	return reply(out, Done{Ref: c.Ref})
}

func (s *State) moveBack(c MoveBack) outcome {
	t := s.topics[c.Topic]
	holder, taken := s.names[c.Name]
	switch {
	case taken && holder == c.Topic:
		return reply(outcome{}, Done{Ref: c.Ref})
	case taken:
		return reply(outcome{}, Done{Ref: c.Ref, Code: perr.TopicAlreadyExists, Text: fmt.Sprintf("another topic has taken the name %q", c.Name)})
	case t == nil || t.name != core.OldCopyName(c.Name, c.Topic):
		return reply(outcome{}, Done{Ref: c.Ref, Code: perr.UnknownTopicId, Text: fmt.Sprintf("no kept copy of topic %q has id %s", c.Name, c.Topic)})
	}
	event, fact := s.renaming(t, c.Name)
	return reply(publish(outcome{Events: []Event{event}}, fact), Done{Ref: c.Ref})
}

func (s *State) renaming(t *topic, name string) (TopicRenamed, image.TopicChanged) {
	moved := s.told(t)
	moved.Name = name
	return TopicRenamed{Topic: t.id, From: t.name, To: name}, image.TopicChanged{Topic: moved}
}

func (s *State) rename(ev TopicRenamed) {
	if t := s.topics[ev.Topic]; t != nil {
		s.removeName(t.name)
		t.name = ev.To
		s.addName(t.name, t.id)
	}
}
