package witness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
)

// No witness can release a SYNC mirror at a third site, so a pair whose topics wait for one is not ready. The source
// admits such a mirror only when its standby has stopped saying "ready" (V47).

// announcementLifetime outlasts the longest pause between two attempts of a mirror to register.
const announcementLifetime = 12 * time.Second

// gateNews is what the source's entries tell the standby about a third site.
type gateNews struct {
	announced string // the gate that is about to begin
	deadline  time.Time
	// since is zero unless every beat from then on has named a third site.
	since time.Time
	heard bool // the standby has read one of those entries
	// beatAt is when the site last prepared an entry, or else became the controller.
	beatAt time.Time
}

// hasEndedReady reports whether the standby can no longer say "ready" without knowing of the third site. It cannot either
// if this site has stopped writing entries, and the next one will name that site.
func (n gateNews) hasEndedReady(now time.Time, outlasts time.Duration) bool {
	silent := now.Before(n.deadline) && now.Sub(n.beatAt) >= outlasts && silentSourceAdmitsThirdSite
	return n.heard || silent || !n.since.IsZero() && now.Sub(n.since) >= outlasts
}

// MustAnnounceGate reports whether a mirror has to wait before it may gate a topic. The service may be nil.
func (s *Service) MustAnnounceGate(key core.MirrorKey, topic core.TopicID) (must bool) {
	if s == nil || s.Store == nil || s.Mirror.Covers(key.Mirror) {
		return false
	}
	// A new topic that is closed until the mirror registers waits for it already.
	if img := s.Site.Newest(); !s.gates(img, topic) || slices.Contains(img.Awaited(topic), key) {
		return false
	}
	s.locked(func() {
		t := s.term
		must = t == nil || !t.gateNews.hasEndedReady(s.env.Now(), readyOutlasts(t.timeout))
	})
	return must
}

// AnnounceGate has the next beats name a mirror that has to wait. The announcement expires unless the mirror asks again.
func (s *Service) AnnounceGate(key core.MirrorKey, topicName string) {
	s.changeTerm(s.Mirror, func(t *term) {
		t.gateNews.announced, t.gateNews.deadline = alsoWaitsText(topicName, key), s.env.Now().Add(announcementLifetime)
	})
}

// alsoAwaits returns what the next entry says about a third site, and notes whether the standby has read that before.
func (l *loop) alsoAwaits(b observation) string {
	img := l.Site.Newest()
	text := l.otherGate(img)
	if text == "" {
		text = l.gateAfterTakeover(img)
	}
	l.locked(func() {
		news := &l.gateNews
		if news.beatAt = l.env.Now(); text == "" && l.env.Until(news.deadline) > 0 {
			text = news.announced
		}
		noteStart(&news.since, text != "", l.env.Now())
		news.heard = text != "" && (news.heard || b.own.Fitness.AlsoAwaits != "" && b.peer.SourceWrittenMs == b.own.WrittenMs)
	})
	return text
}

func alsoWaitsText(topicName string, key core.MirrorKey) string {
	return fmt.Sprintf("topic %q also waits for mirror %s of cluster %s", topicName, key.Mirror, key.Cluster)
}

// otherGate describes the first of the mirror's topics that waits for another mirror too, be it for a record or for
// its registration, or returns "".
func (s *Service) otherGate(img *image.Image) (first string) {
	for id := range img.Topics {
		others := img.Awaited(id)
		if !s.gates(img, id) && !slices.ContainsFunc(others, func(key core.MirrorKey) bool { return key.Mirror == s.Mirror }) {
			continue
		}
		for _, g := range img.Sync[id].Gates {
			if !s.Mirror.Covers(g.Key.Mirror) {
				others = append(others, g.Key)
			}
		}
		for _, key := range others {
			if topic, exists := img.Topic(id); exists && !s.Mirror.Covers(key.Mirror) {
				text := alsoWaitsText(topic.Name, key)
				first = min(cmp.Or(first, text), text)
			}
		}
	}
	return cmp.Or(first, s.sharedPattern(img))
}

// sharedPattern describes a SYNC pattern that both the mirror and another one have registered, or returns "". A client can
// create a topic for it at any time, and the status would learn of that only with the next beat.
func (s *Service) sharedPattern(img *image.Image) string {
	for _, own := range img.Patterns {
		for _, other := range img.Patterns {
			if own.Key.Mirror != s.Mirror || s.Mirror.Covers(other.Key.Mirror) || other.Released {
				continue
			}
			for _, p := range own.Selector.Patterns(pattern.Sync) {
				if slices.Contains(other.Selector.Patterns(pattern.Sync), p) {
					return fmt.Sprintf("a new topic that matches %q also waits for mirror %s of cluster %s", p, other.Key.Mirror, other.Key.Cluster)
				}
			}
		}
	}
	return ""
}

// gateAfterTakeover describes the first copy that a third site's SYNC patterns select, or returns "". That site is refused
// while the topic is a copy, and registers it as soon as a takeover has made it writable.
func (s *Service) gateAfterTakeover(img *image.Image) (first string) {
	for _, other := range img.Patterns {
		if s.Mirror.Covers(other.Key.Mirror) || other.Released || !standbyNamesThirdSite {
			continue
		}
		for id, topic := range img.Topics {
			if s.copies(img, id) && other.Selector.Select(topic.Name) == pattern.Sync {
				text := "after a takeover, " + alsoWaitsText(topic.Name, other.Key)
				first = min(cmp.Or(first, text), text)
			}
		}
	}
	return first
}
