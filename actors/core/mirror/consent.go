package mirror

import (
	"maps"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

// An operator reads a list of records, and then repeats the command with --accept-source. The mirror journals the list,
// because the two commands share nothing else and the log can grow between them.

// ListTails tells the mirror that the tails of these topics are about to be shown. It is answered with TopicsAnswered,
// which has one result for each topic. It needs image.FeatureLevel3.
type ListTails struct {
	Ref    core.RequestID
	Topics []StartTopic
}

func (ListTails) isCommand() {}

func (s *State) decideListTails(now core.Now, c ListTails) (out outcome) {
	if !s.exists {
		return reply(out, TopicsAnswered{Ref: c.Ref, Code: perr.UnknownClusterMirror, Text: s.unknown()})
	}
	answer, topics := TopicsAnswered{Ref: c.Ref}, s.limitConsent(c.Topics, s.listedRecently(now))
	for _, st := range topics {
		unlisted := st.comparable() && st.History.exceedsListing(st.History.Tails(s.source))
		answer.Topics = append(answer.Topics, TopicResult{Topic: st.Source.ID, Name: st.Source.Name, Unlisted: unlisted})
	}
	// The command fails without a list if it cannot compare all topics.
	if !slices.ContainsFunc(topics, func(st StartTopic) bool { return st.History != nil && !st.comparable() }) {
		s.remember(now, topics, &out)
	}
	return reply(out, answer)
}

// comparable reports whether the topic has a local copy whose partitions all have leaders.
func (st StartTopic) comparable() bool {
	return st.History != nil && !slices.ContainsFunc(st.History.Logs, func(v partition.View) bool { return !v.IsLeader })
}

func (s *State) sortedListings() []Listing {
	return slices.SortedFunc(maps.Values(s.listings), func(a, b Listing) int { return slices.Compare(a.Topic[:], b.Topic[:]) })
}

// lastListing returns the newest list that any mirror of the site has shown of a topic since it last rejoined.
func (s *State) lastListing(st StartTopic) (last Listing, found bool) {
	if !st.comparable() {
		return last, false
	}
	shown := st.History.Listings
	if own, listed := s.listings[st.Source.ID]; listed {
		shown = append(slices.Clone(shown), own)
	}
	for _, l := range shown {
		if l.DivergedIn == 0 && l.Rejoined == st.History.Logs[0].Rejoined.Session && l.WallMs >= last.WallMs {
			last, found = l, true
		}
	}
	return last, found
}

// repeatWindow is how long after a list the operator may still be repeating the command that accepted it.
const repeatWindow = time.Hour

// listedRecently reports whether a consent may refer to a list whose records have been given up already. A pair or a
// failback that fails halfway is repeated with the same flags, and then reaches topics that it has never listed.
func (s *State) listedRecently(now core.Now) bool {
	return s.lastListedMs != 0 && now.Wall-s.lastListedMs < repeatWindow.Milliseconds()
}

// limitConsent attaches the last list to the topics of a command with AcceptSource. If any of them was listed, or
// othersListed is set, one that was not gets an empty list, because the operator took the list for complete.
func (s *State) limitConsent(topics []StartTopic, othersListed bool) []StartTopic {
	listed := func(st StartTopic) bool { _, found := s.lastListing(st); return found }
	if !othersListed && !slices.ContainsFunc(topics, listed) || !consentCoversLastList {
		return topics
	}
	topics = slices.Clone(topics)
	for i, st := range topics {
		if st.History != nil && st.History.AcceptSource {
			last, _ := s.lastListing(st)
			limited := *st.History
			limited.Listing = &last
			topics[i].History = &limited
		}
	}
	return topics
}

// exceedsListing reports whether a tail needs a consent that the listing does not give.
func (h *History) exceedsListing(tails []Tail) bool {
	if h.Listing == nil {
		return false
	}
	// A command repeats a request whose answer was lost, so it may not have shown the list that was made for it.
	unseen := h.Command != 0 && h.Command == h.Listing.Command
	shown := map[int32]ListedTail{}
	for _, l := range h.Listing.Tails {
		shown[l.Partition] = l
	}
	return slices.ContainsFunc(tails, func(t Tail) bool {
		l := shown[t.Partition]
		return t.Contested && (unseen || t.From < l.From || t.To > l.To)
	})
}

// remember journals the tails of topics that were not started, if the answer asks the operator about any of them.
func (s *State) remember(now core.Now, topics []StartTopic, out *outcome) {
	var events []Event
	asks := false
	// The operator is shown the tails of all these topics, so a list that has become shorter replaces the old one too.
	anew := slices.ContainsFunc(topics, func(st StartTopic) bool {
		return st.comparable() && st.History.exceedsListing(st.History.Tails(s.source))
	})
	for _, st := range topics {
		h := st.History
		if !st.comparable() || !h.Shown || h.AcceptSource && !anew {
			continue
		}
		listing := Listing{Topic: st.Source.ID, Command: h.Command, WallMs: now.Wall, Rejoined: h.Logs[0].Rejoined.Session}
		for _, t := range h.Tails(s.source) {
			if t.Contested {
				listing.Tails, asks = append(listing.Tails, ListedTail{Partition: t.Partition, From: t.From, To: t.To}), true
			}
		}
		events = append(events, TailsListed{Listing: listing})
	}
	if asks {
		out.Events = append(out.Events, events...)
	}
}

// divergedTails is what the recovery of a DIVERGED topic would give up.
func (t *topic) divergedTails() (tails []ListedTail) {
	for i, p := range t.Partitions {
		if p.Broken {
			tails = append(tails, ListedTail{Partition: int32(i), From: p.ListedFrom})
		}
	}
	return tails
}

// recoveryListed reports whether a list has been shown of a topic since it diverged.
func (s *State) recoveryListed(id core.TopicID) bool {
	t := s.topics[id]
	return t != nil && t.phase() == Diverged && s.listings[id].DivergedIn == t.Session
}

// coversRecovery reports whether the last list of a topic showed all that its recovery would give up now.
func (s *State) coversRecovery(t *topic) bool {
	return s.recoveryListed(t.Topic) && slices.Equal(s.listings[t.Topic].Tails, t.divergedTails())
}
