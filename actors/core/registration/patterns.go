package registration

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// NamedTopic identifies a topic of this cluster.
type NamedTopic struct {
	ID   core.TopicID
	Name string
}

// RegisterPatterns replaces the topic patterns of a mirror. A topic that is created later and matches a SYNC pattern
// accepts no writes until the mirror has registered it. Answered with PatternsAnswered.
type RegisterPatterns struct {
	Ref core.RequestID
	Key core.MirrorKey
	// Revision is the one that the sender saw last. A request that was delayed past a release or past a newer
	// request carries an older one and changes nothing.
	Revision int64
	// Session differs per connection, so that a reconnect takes a new revision and fences the old connection.
	Session   int64
	Selection pattern.Selection
	Reader    image.Reader
	Declined  []core.TopicID // matching topics that the mirror will not register
	Topics    []NamedTopic   // all topics of this cluster
	CanGate   bool
	Sender    Sender
	// EditedMs is when an operator last changed the selection. It counts only if TakesNewer is set.
	EditedMs   int64
	TakesNewer bool
	// Replaced is set if the mirror's cluster has taken the writes, which no topic may show.
	Replaced bool
	// NoTakeover is set if the witness shows that it has not (V21).
	NoTakeover bool
	// MissesWitness is set if the mirror relies on a witness that this cluster runs without, and may have forgotten in a wipe.
	MissesWitness bool
	// FailoverTimeoutMs is the mirror's setting, or 0 if it has none.
	FailoverTimeoutMs int64
}

// PatternsAnswered answers RegisterPatterns. With FencedStateEpoch the sender retries under Revision.
type PatternsAnswered struct {
	Ref      core.RequestID
	Code     perr.Code
	Text     string
	Revision int64
	// Newer is set beside FencedStateEpoch if the sender was restored to a time before it registered these patterns.
	Newer *pattern.Edit
}

func (RegisterPatterns) isCommand() {}
func (PatternsAnswered) isEffect()  {}

// ReplyTo implements core.Reply.
func (e PatternsAnswered) ReplyTo() core.RequestID { return e.Ref }

func (s *State) decidePatterns(c RegisterPatterns) (out outcome) {
	old := s.patterns[c.Key]
	answer := PatternsAnswered{Ref: c.Ref, Revision: old.Revision}
	if c.Revision != old.Revision && fenceStalePatterns {
		answer.Code = perr.FencedStateEpoch
		return reply(out, answer)
	}
	switch fromBackup := c.TakesNewer && c.EditedMs < old.EditedMs && old.selection().Mirrors(); {
	case fromBackup && c.Selection.Mirrors() && newerPatternsStay:
		answer.Code, answer.Newer = perr.FencedStateEpoch, new(old.selection().EditedAt(old.EditedMs, s.syncTopics(c.Key)))
		return reply(out, answer)
	case fromBackup && !c.Selection.Mirrors() && c.NoTakeover && oldFailoverNeedsWitness:
		answer.Code, answer.Text = perr.RequestTimedOut, fmt.Sprintf("the patterns stay, because the witness does not show that cluster %s has taken over", c.Key.Cluster)
		return reply(out, answer)
	}
	if len(c.Selection.Patterns(pattern.Sync)) > 0 {
		answer.Code, answer.Text = s.refusePatterns(c)
		if answer.Code == perr.None && c.MissesWitness && !s.mirrors[c.Key].witnessed && standbyTellsOfWitness {
			out.Events = append(out.Events, MirrorWitnessed{Cluster: c.Key.Cluster, Mirror: c.Key.Mirror, Witnessed: true})
		}
	}
	next := PatternsRecord{
		Cluster: c.Key.Cluster, Mirror: c.Key.Mirror, Revision: old.Revision, Session: c.Session, EditedMs: c.EditedMs, FailoverTimeoutMs: c.FailoverTimeoutMs,
		Exclude: c.Selection.Exclude, Exempt: old.Exempt, Stranded: old.Stranded, Released: answer.Code != perr.None,
		Principal: string(c.Reader.Principal), Host: c.Reader.Host, Restricted: c.Reader.Restricted, OpenUnlessNamed: c.Reader.OpenUnlessNamed,
	}
	for _, r := range c.Selection.Rules {
		next.Rules = append(next.Rules, RuleRecord{Pattern: r.Pattern, Action: int8(r.Action)})
	}
	if len(next.Rules) == 0 {
		if next.Moved = old.Moved; c.Replaced && len(old.Rules) > 0 {
			next.Moved = old.Rules
		}
	}
	if len(c.Declined) > 0 || !reflect.DeepEqual(next, old) {
		next.Exempt, next.Stranded = s.sortTopics(old, c)
	}
	if reflect.DeepEqual(next, old) && len(out.Events) == 0 {
		return reply(out, answer)
	}
	next.Revision++
	answer.Revision = next.Revision
	out.Events = append(out.Events, PatternsRegistered{Patterns: next})
	return reply(s.publishPatterns(out), answer)
}

// syncTopics lists the topics that the mirror has registered, also if a release has ended that since.
func (s *State) syncTopics(key core.MirrorKey) (ids [][16]byte) {
	for k, e := range s.entries {
		if k.Mirror == key && (e.registered || e.marker > e.admitted && !e.yielded) {
			ids = append(ids, k.Topic)
		}
	}
	slices.SortFunc(ids, func(a, b [16]byte) int { return compareTopics(a, b) })
	return ids
}

func (s *State) refusePatterns(c RegisterPatterns) (perr.Code, string) {
	if code, text := s.refuseMirror(c.Key, c.CanGate); code != perr.None {
		return code, text
	}
	if m := s.mirrors[c.Key]; m.hold > m.lifted {
		return perr.MirrorSyncReleasedRequiresFreshPromotion,
			fmt.Sprintf("the mirror is released and on hold: run --release-sync --unhold --mirror %s on cluster %s", wire.ShellQuote(c.Key.Mirror), s.cluster)
	}
	return perr.None, ""
}

// sortTopics lists the matching topics that stay open, and the others that stay closed. An existing topic may hold a
// backlog, and closing it would block its producers for the whole catch-up. A topic that the previous patterns closed
// stays closed, also if they end with a takeover: it would open at a site that is no longer active (V12).
func (s *State) sortTopics(old PatternsRecord, c RegisterPatterns) (exempt, stranded []core.TopicID) {
	before, selector, declined, takenOver := old.compile(), c.Selection.Compile(), setOf(c.Declined), s.takenOver(c)
	for _, t := range c.Topics {
		closed := !before.Released && !declined[t.ID] && before.Closes(t.ID, t.Name)
		switch {
		case selector.Select(t.Name) == pattern.Sync && (!closed || !closedTopicsStayClosed):
			exempt = append(exempt, t.ID)
		case takenOver && closed && !s.settled(LedgerKey{c.Key, t.ID}):
			stranded = append(stranded, t.ID)
		case len(c.Selection.Rules) == 0 && endedPatternsAreRecalled && !s.settled(LedgerKey{c.Key, t.ID}) &&
			(before.Selector.Select(t.Name) == pattern.Sync || len(old.Rules) == 0 && before.Exempt[t.ID]):
			// It was created during a release. After a restore, nothing else shows that the other site may have taken it over.
			exempt = append(exempt, t.ID)
		}
	}
	slices.SortFunc(exempt, compareTopics)
	slices.SortFunc(stranded, compareTopics)
	return exempt, stranded
}

func (s *State) applyPatterns(r PatternsRecord) {
	key := r.key()
	s.patterns[key] = r
	// Holding the name lets an operator release a mirror that has registered no topic yet.
	if !r.Released && len(r.selection().Patterns(pattern.Sync)) > 0 {
		m := s.mirrors[key]
		m.owner = true
		s.mirrors[key] = m
	}
}

// releasePatterns suspends a mirror's patterns as part of a release of the whole mirror.
func (s *State) releasePatterns(key core.MirrorKey) {
	if r, registered := s.patterns[key]; registered {
		r.Released = true
		r.Revision++
		s.patterns[key] = r
	}
}

// decideReleaseAwaited is a release that also covers the topics that wait for the mirror's first registration. They
// get a ledger entry first, so that markers and holds apply to them as to any other topic.
func (s *State) decideReleaseAwaited(now core.Now, c ReleaseMirror) outcome {
	var entries []Event
	if key, known := s.owner(c.Mirror); known {
		named := setOf(c.Topics)
		for _, t := range c.Awaited {
			if len(named) == 0 || named[t.ID] {
				entries = append(entries, TopicAwaited{Cluster: key.Cluster, Mirror: key.Mirror, Topic: t.ID, Name: t.Name})
			}
		}
	}
	draft := *s
	draft.entries, draft.tallies = maps.Clone(s.entries), maps.Clone(s.tallies)
	for _, ev := range entries {
		apply(&draft, ev)
	}
	out := draft.decideRelease(now, c)
	if len(out.Events) > 0 {
		out.Events = append(entries, out.Events...)
	}
	return out
}

// publishPatterns tells the brokers the patterns as they are once the outcome's events are durable.
func (s *State) publishPatterns(out outcome) outcome {
	var fact image.PatternsChanged
	next := s.after(out.Events)
	for _, r := range next.patternRecords() {
		patterns := r.compile()
		patterns.Witnessed = next.mirrors[r.key()].witnessed
		fact.Mirrors = append(fact.Mirrors, patterns)
	}
	if len(fact.Mirrors) > 0 {
		out.Late = append(out.Late, Publish{Facts: []image.Fact{fact}})
	}
	return out
}

// settled reports whether a topic's own registration or release has taken over from the mirror's patterns.
func (s *State) settled(k LedgerKey) bool {
	_, hasPatterns := s.patterns[k.Mirror]
	return hasPatterns && (s.entries[k].epoch != 0 || s.entries[k].marker != 0)
}

func (s *State) patternRecords() []PatternsRecord {
	return slices.SortedFunc(maps.Values(s.patterns), func(a, b PatternsRecord) int { return compareMirrors(a.key(), b.key()) })
}

func (r PatternsRecord) key() core.MirrorKey {
	return core.MirrorKey{Cluster: r.Cluster, Mirror: r.Mirror}
}

func (r PatternsRecord) selection() pattern.Selection {
	selection := pattern.Selection{Exclude: r.Exclude}
	for _, rule := range r.Rules {
		selection.Rules = append(selection.Rules, pattern.Rule{Pattern: rule.Pattern, Action: pattern.Action(rule.Action)})
	}
	return selection
}

func (r PatternsRecord) compile() image.MirrorPatterns {
	var moved pattern.Selector
	if len(r.Moved) > 0 {
		moved = PatternsRecord{Rules: r.Moved, Exclude: r.Exclude}.selection().Compile()
	}
	return image.MirrorPatterns{
		Key: r.key(), Selector: r.selection().Compile(), Released: r.Released, Exempt: setOf(r.Exempt), Stranded: setOf(r.Stranded),
		FailoverTimeoutMs: r.FailoverTimeoutMs, Moved: moved,
		Reader: image.Reader{Principal: access.Principal(r.Principal), Host: r.Host, Restricted: r.Restricted, OpenUnlessNamed: r.OpenUnlessNamed},
	}
}

func setOf(ids []core.TopicID) map[core.TopicID]bool {
	set := make(map[core.TopicID]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}
