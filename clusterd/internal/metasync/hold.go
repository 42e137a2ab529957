package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
)

// In a pair with a witness, the source applies an admin change at once and acknowledges it only when the standby has
// stored it or the mirror is released (V40). Otherwise an automatic failover could undo what a client was told.

const (
	// MaxStandbyWait outlasts the default time until a release, and ends before a Java client gives up on its request.
	MaxStandbyWait = 25 * time.Second
	// holdPoll is how often a held change looks for a release.
	holdPoll = 50 * time.Millisecond
	// readerPause is the longest time between two reads of a healthy standby.
	readerPause = 5 * tick
	// handOverTime is how long after the standby's last read its final read of a switchover may still come.
	handOverTime = 5*time.Second + switchoverPatience
)

// MayHold does not block, and is false if AwaitStandbyTopics would return at once because the site has no witness.
func MayHold(c *broker.Cluster) bool {
	if orders.MayHoldChanges(c.Newest()) {
		return true
	}
	s := Of(c)
	if s == nil {
		return false
	}
	_, gated := s.failbackOf(c.Newest())
	return len(gated) > 0
}

// AwaitStandbyTopics blocks until the standby has stored the changes that this site has made so far, or the mirror is released.
// It has one result for each topic that was created, changed or deleted; the empty name stands for a change of offsets,
// ACLs, users or quotas. A topic that the mirror does not protect does not wait, nor does a site whose standby cannot take
// over by itself. An error means that a failover may or may not keep the change. Call it on the controller.
func AwaitStandbyTopics(ctx context.Context, c *broker.Cluster, topics []string) []error {
	s := Of(c)
	if s == nil || !MayHold(c) {
		return make([]error, len(topics))
	}
	if err := s.awaitStart(ctx); err != nil {
		return slices.Repeat([]error{err}, len(topics))
	}
	key, holds := s.standbyOf(c.Newest())
	ctx, cancel := s.env.WithTimeout(ctx, MaxStandbyWait)
	defer cancel()
	protected := func(name string) bool { return protects(c.Newest(), key, name) }
	if !holds || !changesAreCountedFirst || !slices.ContainsFunc(topics, protected) {
		s.counted.due.Store(true)
	} else if s.countChange(ctx) != nil {
		s.counted.due.Store(true)
		cancel() // only what waits for no standby succeeds
	}
	errs := s.awaitFailback(ctx, topics)
	if holds {
		for i, err := range s.awaitStandby(ctx, key, topics) {
			errs[i] = cmp.Or(errs[i], err)
		}
	}
	return errs
}

// holder is a mirror that admin changes wait for.
type holder struct {
	key      core.MirrorKey
	changes  *heldChanges
	released func(*image.Image) bool // the wait ends with a success
	replaced func(*image.Image) bool // it ends with an error, because this site is no longer the writer
}

func (s *Service) awaitStandby(ctx context.Context, key core.MirrorKey, topics []string) []error {
	return s.awaitConfirmation(ctx, topics, holder{
		key:      key,
		changes:  &s.held,
		released: func(img *image.Image) bool { return img.PatternsOf(key).Released || s.hasStoppedReading(img, key) },
		replaced: func(img *image.Image) bool { return hasRejoined(img, key) && rejoinFailsHeldChanges },
	})
}

func (s *Service) awaitConfirmation(ctx context.Context, topics []string, by holder) []error {
	errs := make([]error, len(topics))
	img := s.Cluster.Newest()
	held := &heldChange{since: s.env.Now(), wake: make(chan struct{}, 1), topics: map[string]string{}}
	for _, name := range topics {
		if protects(img, by.key, name) {
			held.topics[name] = ""
		}
	}
	if len(held.topics) == 0 {
		return errs
	}
	by.changes.add(held, s.changeLog)
	defer by.changes.remove(held)
	// Patterns that end do not end the wait, because a takeover ends them too.
	var missing map[string]string
	for expired := false; ; expired = s.env.WaitFor(holdPoll, ctx.Done(), s.ctx.Done(), held.wake) == 0 || s.ctx.Err() != nil {
		img := s.Cluster.Newest()
		replaced, released := by.replaced(img), by.released(img)
		missing = by.changes.missing(held, func(name string) bool {
			// A site or topic that has become a copy waits for nobody either, but the new writer's state replaces the change.
			if id, exists := img.Names[name]; replaced || exists && img.IsCopy(id) {
				expired = true
				return false
			}
			return released || orders.AcknowledgesAlone(img, by.key, name)
		})
		if expired || !slices.Contains(slices.Collect(maps.Values(missing)), "") {
			break
		}
	}
	for i, name := range topics {
		if problem, waits := missing[name]; waits {
			errs[i] = unconfirmed(s.Cluster.ID(), by.key, problem)
		}
	}
	return errs
}

// ErrNotCopied marks the error for a topic that the standby has failed to copy, so that a retry would not help.
var ErrNotCopied = errors.New("cannot copy the topic")

func unconfirmed(self core.ClusterID, key core.MirrorKey, problem string) error {
	if problem != "" {
		return fmt.Errorf("cluster %s has made the change, but its standby %s %w: %s. Repair that there and run clusterctl mirrors --recover, or delete the topic",
			self, key.Cluster, ErrNotCopied, problem)
	}
	return fmt.Errorf("cluster %s has made the change, but its standby %s has not confirmed it, so a failover may undo it: "+
		"repeat it at the site that takes the writes, and see clusterctl status", self, key.Cluster)
}

// standbyOf finds the mirror that may take this site's writes without an operator. A mirror of release 0.3 never confirms
// a change, and is not waited for.
func (s *Service) standbyOf(img *image.Image) (key core.MirrorKey, found bool) {
	for _, p := range img.Patterns {
		if !s.hasWitness(p) || p.Released || !s.store.get(standbyKey(p.Key)).Confirms {
			continue
		}
		if s.hasStoppedReading(img, p.Key) {
			continue
		}
		if len(p.Selector.Patterns(pattern.Sync)) > 0 || s.handsOver(img, p.Key) {
			return p.Key, true
		}
	}
	return key, false
}

// hasStoppedReading reports whether the standby of a site without witness flags seems to lack them too. It then reads the
// feed only while it has topics. One that still reads can confirm the deletion of the last topic.
func (s *Service) hasStoppedReading(img *image.Image, key core.MirrorKey) bool {
	return s.WitnessedMirror == "" && countGated(img, key) == 0 && (s.silenceOf(&s.held) > readerPause || !lastDeletionIsHeld)
}

// hasWitness is also true after a restart without the flags, because the standby can still take over by itself.
func (s *Service) hasWitness(p image.MirrorPatterns) bool {
	return p.Witnessed && (p.Key.Mirror == s.WitnessedMirror || s.WitnessedMirror == "")
}

// handsOver reports whether a site whose standby has ended its patterns may still be taken for the writer.
func (s *Service) handsOver(img *image.Image, key core.MirrorKey) (found bool) {
	recent := s.silenceOf(&s.held) < handOverTime
	if hasRejoined(img, key) {
		return false
	}
	for id := range img.Topics {
		if fence := img.Sync[id].Fence; fence.Moved {
			found = found || recent && fence.By == key
		} else {
			found = found || orders.IsGated(img, key, id)
		}
	}
	return found
}

// silenceOf is the time since a mirror may last have read the feed. That includes the end of the previous controller's term.
func (s *Service) silenceOf(held *heldChanges) time.Duration {
	silence := s.env.Since(held.lastHeard())
	if began := s.began.Load(); began != nil && newControllerHoldsChanges {
		return min(silence, s.env.Since(*began))
	}
	return silence
}

// HasBecomeStandby reports whether a site of a pair with a witness began to copy the other one between two images.
func HasBecomeStandby(before, after *image.Image) bool {
	return lateChangesFail && slices.ContainsFunc(after.Patterns, func(p image.MirrorPatterns) bool {
		return p.Witnessed && hasRejoined(after, p.Key) && !hasRejoined(before, p.Key)
	})
}

// hasRejoined reports whether this site now copies the one that was its standby.
func hasRejoined(img *image.Image, key core.MirrorKey) bool {
	if len(img.PatternsOf(key).Selector.Patterns(pattern.Sync)) > 0 {
		return false
	}
	for id, m := range img.Mirrors {
		if m.Mirror == key.Mirror && !m.Deleted && img.IsCopy(id) && img.Topics[id] != nil {
			return true
		}
	}
	return false
}

// protects reports whether a change of a topic, which may have been deleted, must reach the standby.
func protects(img *image.Image, key core.MirrorKey, name string) bool {
	if _, exists := img.Names[name]; exists || name == "" || name == allTopics {
		return !orders.AcknowledgesAlone(img, key, name)
	}
	p := img.PatternsOf(key)
	return p.Selector.Select(name) == pattern.Sync && img.MayMirror(p.Reader, name)
}
