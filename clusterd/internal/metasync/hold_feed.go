package metasync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

type standbyReport = messages.FetchMirrorMetadataRequestStandby

// heldChange is one admin request that waits for the standby.
type heldChange struct {
	after  cursor // every response from here on has the change, and names its topics
	since  time.Time
	wake   chan struct{}
	topics map[string]string // those that the standby has not stored, with the problem that it has stated
}

// heldChanges connects the requests that wait with the standby's reads of the feed. The zero value is ready for concurrent use.
type heldChanges struct {
	mu      sync.Mutex
	changes []*heldChange
	arrived chan struct{} // closed by the next change
	heardAt time.Time
}

func (h *heldChanges) add(c *heldChange, log *changeLog) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.after, h.changes = log.advance(), append(h.changes, c)
	if h.arrived != nil {
		close(h.arrived)
		h.arrived = nil
	}
}

func (h *heldChanges) remove(c *heldChange) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changes = slices.DeleteFunc(h.changes, func(other *heldChange) bool { return other == c })
}

// missing drops the topics that need not wait any more, and returns a copy of the others.
func (h *heldChanges) missing(c *heldChange, excused func(topic string) bool) map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(c.topics, func(name, _ string) bool { return excused(name) })
	return maps.Clone(c.topics)
}

func (h *heldChanges) lastHeard() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.heardAt
}

// confirm passes a report on to the changes that it covers. It returns a channel that the next change closes, or nil if
// one is waiting that the standby has yet to read.
func (h *heldChanges) confirm(report *standbyReport, read cursor, now time.Time) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heardAt = now
	stored, unread := cursor{report.FeedId, report.Sequence}, false
	for _, c := range h.changes {
		unread = unread || !read.reaches(c.after)
		if !stored.reaches(c.after) {
			continue
		}
		delete(c.topics, "")
		for _, t := range report.Topics {
			if _, waits := c.topics[t.Name]; waits && t.Stored {
				delete(c.topics, t.Name)
			} else if waits {
				c.topics[t.Name] = fmt.Sprintf("%.500s", t.Problem)
			}
		}
		shell.Signal(c.wake)
	}
	if unread {
		return nil
	}
	if h.arrived == nil {
		h.arrived = make(chan struct{})
	}
	return h.arrived
}

func (h *heldChanges) topicNames() (names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.changes {
		names = slices.AppendSeq(names, maps.Keys(c.topics))
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

func (c cursor) reaches(other cursor) bool {
	return c.feed == other.feed && c.sequence >= other.sequence
}

// advance returns a position that no response has had yet.
func (l *changeLog) advance() cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.head.sequence++
	return l.head
}

func standbyKey(key core.MirrorKey) string { return "standby/" + key.String() }

// ServeStandby is ServeFeed for a request whose Standby comes from the admitted copy of that mirror. While this site holds
// responses for it, the request is a long poll that an admin change ends.
func (s *Service) ServeStandby(ctx context.Context, key core.MirrorKey, req *messages.FetchMirrorMetadataRequest, asker access.Asker, resp *feedResponse) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	// This is durable, so that a source that restarts in isolation holds its responses too.
	if !s.store.get(standbyKey(key)).Confirms {
		if err := s.store.update(ctx, edits{standbyKey(key): func(c *checkpoint) { c.Confirms = true }}); err != nil {
			return err
		}
	}
	resp.NewestFence = s.exchangeFences(key, req.Standby.SettledFence)
	if req.Standby.Last {
		s.destinations.with(key, func(d *destination) { d.lastReadFence = resp.NewestFence })
		return s.ServeFeed(ctx, req, asker, resp)
	}
	if !s.hasWitness(s.Cluster.Newest().PatternsOf(key)) {
		return s.serveWithoutWitness(ctx, key, req, asker, resp)
	}
	arrived := s.held.confirm(req.Standby, cursor{req.FeedId, req.Sequence}, s.env.Now())
	standby, holds := s.standbyOf(s.Cluster.Newest())
	if holds = holds && standby == key; holds && arrived != nil {
		s.awaitChange(ctx, arrived, req.Standby)
	}
	if err := s.ServeFeed(ctx, req, asker, resp); err != nil {
		return err
	}
	resp.Holds, resp.HeldTopics = holds, s.held.describe(s.Cluster.Newest(), key)
	return nil
}

// describe lists the topics that the mirror is to report on.
func (h *heldChanges) describe(img *image.Image, key core.MirrorKey) (topics []messages.FetchMirrorMetadataResponseHeldTopic) {
	for _, name := range h.topicNames() {
		held := messages.FetchMirrorMetadataResponseHeldTopic{Name: name}
		if t, exists := img.TopicNamed(name); exists {
			held.Partitions = int32(len(t.Partitions))
		} else if name == allTopics {
			held.Partitions = countGated(img, key)
		}
		topics = append(topics, held)
	}
	return topics
}

// maxLongPoll is the longest time for which a source holds a read of its feed.
const maxLongPoll = time.Second

// awaitChange also ends when a registration changes, because the final read of a switchover must not queue behind it.
func (s *Service) awaitChange(ctx context.Context, arrived <-chan struct{}, report *standbyReport) {
	limit := min(time.Duration(report.MaxWaitMs)*time.Millisecond, maxLongPoll)
	deadline, ledger := s.env.Now().Add(limit), s.Cluster.Registrations().Version
	for s.env.Until(deadline) > 0 && s.Cluster.Registrations().Version == ledger {
		if s.env.WaitFor(min(s.env.Until(deadline), holdPoll), arrived, ctx.Done(), s.ctx.Done()) != shell.TimedOut {
			return
		}
	}
}
