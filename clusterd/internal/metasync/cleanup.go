package metasync

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
)

const suspendedMessage = "retention and compaction are suspended because the source could not confirm the topic's settings; " +
	"check them, then run clusterctl mirrors --confirm-settings, or set cleanup.policy or retention.ms on the topic"

// cleanupGate limits the compaction of a copy to the records that it held before its settings were last read. Later
// records may have been written under settings that have not arrived yet.
type cleanupGate struct {
	mu     sync.Mutex
	topics map[core.TopicID]*topicGate
	listed map[core.TopicID]listing
}

// listingTime is how long an operator has to accept a list of records before retention may remove them.
const listingTime = 10 * time.Minute

// listing holds the cleanup of a writable topic, until its time is up or one of the two sites has begun to follow the other.
type listing struct {
	expires time.Time
	other   core.ClusterID
	session core.MirrorSession     // of this site's mirror
	gate    core.RegistrationEpoch // of the other site's
}

func listingOf(img *image.Image, id core.TopicID, other core.ClusterID, expires time.Time) listing {
	l := listing{expires: expires, other: other, session: img.Mirrors[id].Session}
	for _, g := range img.Sync[id].Gates {
		if g.Key.Cluster == other {
			l.gate = g.Epoch
		}
	}
	return l
}

// KeepListed holds the retention and compaction of a topic whose records an operator has been told would move to quarantine.
// It is not stored, because a command lists the records again just before it moves them.
func (s *Service) KeepListed(name string, other core.ClusterID) {
	img, g := s.Cluster.Newest(), &s.cleanup
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.listed == nil {
		g.listed = map[core.TopicID]listing{}
	}
	if t, exists := img.TopicNamed(name); exists {
		g.listed[t.ID] = listingOf(img, t.ID, other, s.env.Now().Add(listingTime))
	}
}

func (g *cleanupGate) keepsListed(img *image.Image, id core.TopicID, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	l, listed := g.listed[id]
	return listed && now.Before(l.expires) && l == listingOf(img, id, l.other, l.expires)
}

type topicGate struct {
	confirmation
	partitions map[int32]partitionGate
}

// confirmation says that a topic had its source's settings.
type confirmation struct {
	readAt, expires time.Time
	brokerSettings  int64 // image.SettingsAt: a later change of the local defaults voids it
}

type partitionGate struct {
	limit     core.Offset
	candidate core.Offset // becomes the limit after a read that starts later than seenAt
	seenAt    time.Time
}

func (g *cleanupGate) confirm(id core.TopicID, c confirmation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.topics == nil {
		g.topics = map[core.TopicID]*topicGate{}
	}
	if g.topics[id] == nil {
		g.topics[id] = &topicGate{partitions: map[int32]partitionGate{}}
	}
	g.topics[id].confirmation = c
}

func (g *cleanupGate) revoke(id core.TopicID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.topics, id)
}

func (g *cleanupGate) forgetDeleted(img *image.Image) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.topics, func(id core.TopicID, _ *topicGate) bool { return img.Topics[id] == nil })
	maps.DeleteFunc(g.listed, func(id core.TopicID, _ listing) bool { return img.Topics[id] == nil })
}

func (g *cleanupGate) limit(id core.PartitionID, hw core.Offset, brokerSettings int64, now time.Time) core.Offset {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.topics[id.Topic]
	if t == nil || now.After(t.expires) || t.brokerSettings != brokerSettings {
		return core.Unknown
	}
	p := t.partitions[id.Index]
	if t.readAt.After(p.seenAt) {
		p = partitionGate{limit: p.candidate, candidate: hw, seenAt: now}
		t.partitions[id.Index] = p
	}
	return min(p.limit, hw)
}

// CleanLimit implements broker.MetadataSync.
func (s *Service) CleanLimit(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset {
	switch {
	case !noCleanupOnStaleSettings:
		return hw
	case !s.store.loaded() || s.store.get(topicKey(id.Topic)).Suspended || s.cleanup.keepsListed(img, id.Topic, s.env.Now()):
		return core.Unknown
	case img.IsCopy(id.Topic):
		return s.cleanup.limit(id, hw, img.SettingsAt, s.env.Now())
	case s.isUntouchedOldCopy(img, id.Topic):
		return core.Unknown
	}
	return hw
}

// isUntouchedOldCopy reports whether the kept copy of a deleted topic has outlived its mirror. The topic's last settings
// may never have arrived, and its source can no longer confirm them.
func (s *Service) isUntouchedOldCopy(img *image.Image, id core.TopicID) bool {
	if t := img.Topics[id]; t == nil || !core.IsOldCopy(t.Name) {
		return false
	}
	saved := s.store.get(topicKey(id))
	return !saved.Opened && !saved.CleanupStated
}

// SuspendedTopics lists the writable topics whose retention and compaction wait for their settings to be confirmed.
func (s *Service) SuspendedTopics() (names []string) {
	if !s.store.loaded() {
		return nil
	}
	for id, t := range s.Cluster.Newest().Topics {
		if s.store.get(topicKey(id)).Suspended {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}

// TopicAltered resumes the cleanup of a suspended topic once an operator has stated a setting that controls it, and makes
// the stated settings the topic's own. It does not block; done runs when that is durable.
func (s *Service) TopicAltered(change controller.AlterTopic, done func(error)) {
	resumes := slices.ContainsFunc(cleanupSettings, func(name string) bool { return states(change, name) })
	key, t := topicKey(change.ID), s.Cluster.Newest().Topics[change.ID]
	adopts := resumes && t != nil && core.IsOldCopy(t.Name)
	if s.store.loaded() && !adopts {
		if saved := s.store.get(key); (!resumes || !saved.Suspended) && maps.Equal(saved.Pinned, saved.Pinned.without(change)) {
			done(nil)
			return
		}
	}
	s.env.Go(func() {
		err := s.awaitStart(context.Background())
		if err == nil {
			err = s.store.update(s.ctx, edits{key: func(c *checkpoint) {
				c.Suspended, c.Pinned, c.CleanupStated = c.Suspended && !resumes, c.Pinned.without(change), c.CleanupStated || adopts
			}})
		}
		done(err)
	})
}
