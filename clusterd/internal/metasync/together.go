package metasync

import (
	"context"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/transaction"
)

// A marker or an offset of a transaction can be in any topic of the mirror, so its topics open together (X9).

const (
	// leaderPatience is how long all topics wait for one that has no leader or no final log end.
	leaderPatience = 30 * time.Second
	// siblingPatience is how long a switchover waits for that of another mirror to begin, if a transaction is open in both.
	// A forced move waits as long for its own topics.
	siblingPatience = 2 * time.Second
)

// ForceOpen lets the topics of a mirror that are waiting for others open without them.
func (s *Service) ForceOpen(name core.MirrorName) {
	if s.store.loaded() {
		o := &s.runner(name).openings
		o.note(&o.force, s.env.Now())
	}
}

// NoteFailover says that an operator takes the mirror's source for lost, which shortens a switchover's wait for it.
func (s *Service) NoteFailover(name core.MirrorName) {
	if s.store.loaded() {
		o := &s.runner(name).openings
		o.note(&o.failover, s.env.Now())
	}
}

// mayOpen selects the due topics that need not wait for others of the mirror. logs is called only if some are late.
func (r *runner) mayOpen(due []*mirroredTopic, hasNotes func() bool, logs func() ([]transaction.Log, error)) ([]*mirroredTopic, error) {
	isDue, oldest := map[core.TopicID]bool{}, due[0].openingAt
	for _, t := range due {
		isDue[t.Topic] = true
		if t.openingAt.Before(oldest) {
			oldest = t.openingAt
		}
	}
	var late []*mirroredTopic
	for _, t := range r.topics {
		if (t.Phase == mirror.Stopping || t.Moving) && !t.opened && !isDue[t.Topic] && !r.store.get(topicKey(t.Topic)).Opened {
			late = append(late, t)
		}
	}
	switch {
	case len(late) == 0 && r.env.Since(oldest) < leaderPatience && !r.openings.force.after(oldest) &&
		(r.isSwitchoverHalfway(due) || r.mayBeJoined(oldest)) && hasNotes():
		return r.unlessSplit(due, logs)
	case len(late) == 0 || !topicsOpenTogether || !hasNotes():
		return due, nil
	case r.openings.force.after(oldest) && !r.followsSoon(late, oldest):
		r.Log.Warn("forced to open topics without others that are not ready; a transaction that spans both may end differently in them",
			"mirror", string(r.name), "not_ready", someNames(late))
		return due, nil
	}
	if r.awaited = late; r.env.Since(oldest) < leaderPatience {
		r.env.AfterFunc(tick/20, r.openings.signal)
		return nil, nil
	}
	read, err := logs()
	if err != nil {
		return nil, err
	}
	undecided, unstable := undecidedTopics(read), r.unstableTopics()
	var free, held []*mirroredTopic
	for _, t := range due {
		if (undecided[t.Name] || unstable[t.Name]) && undecidedTopicsWait {
			held = append(held, t)
		} else {
			free = append(free, t)
		}
	}
	if len(held) > 0 && r.openings.timeToRemind(r.env.Now()) {
		r.Log.Warn("topics stay read-only, because a topic that is not ready may hold the outcome of their open transactions; "+
			"bring its replicas back, or repeat the failover with --force and accept that a transaction may be committed in part",
			"mirror", string(r.name), "topics", someNames(held), "not_ready", someNames(late))
	}
	return free, nil
}

// followsSoon reports whether a late topic may be about to open by itself. Forcing the others open before it would abort
// their transactions and gain little time.
func (r *runner) followsSoon(late []*mirroredTopic, since time.Time) bool {
	unsettled := r.unsettledGroups()
	return r.env.Since(since) < siblingPatience || r.env.Since(since) < leaderPatience && slices.ContainsFunc(late, func(t *mirroredTopic) bool {
		return !t.openingAt.IsZero() && r.awaitsSource(t, unsettled)
	})
}

// isSwitchoverHalfway reports whether the witness service is going to move more topics after the due ones (V24).
func (r *runner) isSwitchoverHalfway(due []*mirroredTopic) bool {
	if r.name != r.WitnessedMirror {
		return false
	}
	selector := r.mirror.Patterns.Compile()
	isSelected := func(t *mirroredTopic) bool { return selector.Select(t.Name) == pattern.Sync }
	if !slices.ContainsFunc(due, func(t *mirroredTopic) bool { return t.Verb == mirror.VerbSwitchover && isSelected(t) }) {
		return false
	}
	for _, t := range r.topics {
		if !t.stopping() && t.follows() && isSelected(t) {
			return true
		}
	}
	return false
}

// unlessSplit holds the due topics back if opening them would abort a transaction that is also open in the others.
func (r *runner) unlessSplit(due []*mirroredTopic, logs func() ([]transaction.Log, error)) ([]*mirroredTopic, error) {
	read, err := logs()
	if err != nil {
		return nil, err
	}
	resolutions, _ := transaction.Resolve(read)
	if slices.ContainsFunc(resolutions, func(found transaction.Resolution) bool { return found.Split }) {
		return nil, nil
	}
	return due, nil
}

// undecidedTopics names the topics of every producer that has an open transaction whose marker none of the logs has.
func undecidedTopics(logs []transaction.Log) map[string]bool {
	resolutions, _ := transaction.Resolve(logs)
	undecided := map[string]bool{}
	for _, found := range resolutions {
		if !found.Logged && len(found.Record.Partitions) > 0 {
			for _, name := range found.Topics {
				undecided[name] = true
			}
		}
	}
	return undecided
}

func someNames(topics []*mirroredTopic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	return names[:min(len(names), 20)]
}

// dueLogs reads the logs as they are when the due topics open.
func (r *runner) dueLogs(ctx context.Context, due []*mirroredTopic) ([]transaction.Log, error) {
	opening, described := map[core.TopicID]bool{}, make([]mirror.TopicDescription, len(due))
	for i, t := range due {
		opening[t.Topic], described[i] = true, t.TopicDescription
	}
	logs, err := r.readLogs(ctx, func(t *mirroredTopic) bool { return opening[t.Topic] }, armedIn(described))
	handedOver := map[core.TopicID]bool{}
	for _, t := range r.siblings {
		handedOver[t.Topic] = t.Verb == mirror.VerbSwitchover && (t.Phase == mirror.Stopping || t.Phase == mirror.Stopped)
	}
	for i := range logs {
		logs[i].Joins = handedOver[logs[i].Partition.Topic]
	}
	return logs, err
}

// describeSiblings reads the topics of the other mirrors that have the same source, if a due topic is switching over.
func (r *runner) describeSiblings(ctx context.Context, due []*mirroredTopic) error {
	r.siblings = nil
	if !slices.ContainsFunc(due, func(t *mirroredTopic) bool { return t.Verb == mirror.VerbSwitchover }) {
		return nil
	}
	for _, name := range r.Cluster.Mirrors() {
		if name == r.name {
			continue
		}
		reply, err := call(ctx, r.env, r.Cluster.ToMirror(name), mirror.DescribeBriefly{})
		if err != nil {
			return err
		}
		img := r.Cluster.Newest()
		for _, t := range reply.Mirror.Topics {
			// A mirror keeps the record of a topic that has since gone to another mirror or back to the source.
			if reply.Mirror.SourceCluster == r.mirror.SourceCluster && img.Mirrors[t.Topic].Mirror == name && !img.Sync[t.Topic].Fence.Moved {
				r.siblings = append(r.siblings, t)
			}
		}
	}
	return nil
}

// mayBeJoined reports whether another mirror of the source is switching over too, or may be about to: a command asks one
// mirror after the other.
func (r *runner) mayBeJoined(since time.Time) bool {
	return mirrorsSwitchTogether && slices.ContainsFunc(r.siblings, func(t mirror.TopicDescription) bool {
		return t.Moving || t.Phase == mirror.Sync && r.env.Since(since) < siblingPatience
	})
}

// stillAwaits reports whether a topic that holds others back has not even asked to open. Until all have, looking at the
// mirror and its leaders after every change would cost a large failover more than its steps.
func (r *runner) stillAwaits() bool {
	r.awaited = slices.DeleteFunc(r.awaited, func(t *mirroredTopic) bool { return r.openings.has(t.Topic) })
	return len(r.awaited) > 0
}
