package metasync

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// allTopics is no legal name. Among the held topics it asks whether every topic of the mirror has caught up,
// and its count of partitions is that of the gated topics.
const allTopics = "*"

var errAlone = errors.New("the site acknowledges changes without a standby")

// HoldsChanges is that of the current service.
func (n *Node) HoldsChanges() bool { return n.Service().HoldsChanges() }

// HoldsChanges reports whether admin changes wait for a standby.
func (s *Service) HoldsChanges() bool {
	if !s.store.loaded() {
		return false
	}
	_, holds := s.standbyOf(s.Cluster.Newest())
	return holds
}

// DefaultsDigest identifies the defaults that mirrors copy, as far as they come from the flags of this process.
func (n *Node) DefaultsDigest() string {
	// The service has no cluster once its term has ended, which the witness's last beat may not have noticed.
	layers, digest := n.limits.Load().Cluster.Brokers()[0].Layers(&image.Image{}, nil), fnv.New64a()
	for _, spec := range controller.Settings {
		if slices.Contains(dataSettings, spec.Name) {
			if value, _ := spec.Find(layers); value != "" {
				_, _ = fmt.Fprintln(digest, spec.Name, value) // a hash cannot fail
			}
		}
	}
	return hex.EncodeToString(digest.Sum(nil))
}

// WaitingSince is when the oldest change of a client began to wait for the standby, or zero if none waits.
func (n *Node) WaitingSince() time.Time {
	h := &n.Service().held
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.changes { // oldest first
		if _, own := c.topics[allTopics]; !own && len(c.topics) > 0 {
			return c.since
		}
	}
	return time.Time{}
}

// AwaitCompleteStandby returns nil once the standby has every change so far, and none of its topics is still catching up.
func (n *Node) AwaitCompleteStandby(ctx context.Context) error {
	s := n.Service()
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	key, holds := s.standbyOf(s.Cluster.Newest())
	if !holds {
		return errAlone
	}
	err := s.awaitStandby(ctx, key, []string{allTopics})[0]
	if err == nil && s.Cluster.Newest().PatternsOf(key).Released {
		return errAlone
	}
	return err
}

// NoteSettledSource says that a read of the witness that began at an instant has shown the source as settled.
func (n *Node) NoteSettledSource(at time.Time) { n.Service().settledAt.Store(&at) }

// NoteRestoredSource says that the witness shows the other site as restored, and not as having acknowledged changes alone.
func (n *Node) NoteRestoredSource(wallMs int64) { n.Service().restoredSourceMs.Store(wallMs) }

// SinceLastRead is the time since the standby last read its source's feed, or else since its term began.
func (n *Node) SinceLastRead() time.Duration {
	s := n.Service()
	return s.env.Since(*s.readAt.Load())
}

// LastServed is when the standby last asked for this site's feed, or zero.
func (n *Node) LastServed() time.Time { return n.Service().held.lastHeard() }

// trusted reports whether the topic fails over from a source that has acknowledged no setting that is not here.
func (t *mirroredTopic) trusted() bool { return t.stopping() && t.HasSettings }

// settledSinceHandover reports whether the source was settled after it had handed a topic over.
func (r *runner) settledSinceHandover(t *mirroredTopic) bool {
	at := r.settledAt.Load()
	return at != nil && at.After(t.openingAt) && r.name == r.WitnessedMirror && t.Verb == mirror.VerbSwitchover
}

// outlivedSource reports whether a topic's former source has come back restored since an automatic failover. Its settings
// are then those of a backup, and the failover would have trusted the ones here had the restore been known (V42).
func (r *runner) outlivedSource(t *mirroredTopic) bool {
	return r.name == r.WitnessedMirror && t.MovedAutomatically && r.restoredSourceMs.Load() > t.MovedAtMs && r.store.get(topicKey(t.Topic)).Matched
}

// hasAcknowledgedSettings reports whether a topic may be cleaned after a move without a final read (V42). One whose
// settings were never read is new, and its source has acknowledged none.
func (r *runner) hasAcknowledgedSettings(t *mirroredTopic) bool {
	saved := r.store.get(topicKey(t.Topic))
	return (t.trusted() || r.settledSinceHandover(t) || !suspendUnlessTrusted) && (saved.Matched || saved.Settings == nil)
}

// allCaughtUp is given the number of topics that wait for this mirror at the source, because some may not be known here yet,
// and some that are SYNC here may have been deleted there.
func (r *runner) allCaughtUp(gated int32) bool {
	for _, t := range r.mirror.Topics {
		switch t.Phase {
		case mirror.CatchingUp, mirror.Registering, mirror.Arming:
			return false
		case mirror.Sync:
			gated--
		default: // the source does not wait for it
		}
	}
	return gated == 0
}

// countGated leaves out the topics that the mirror has taken over. They keep their gate, and never become SYNC again.
func countGated(img *image.Image, key core.MirrorKey) (n int32) {
	for id := range img.Topics {
		if fence := img.Sync[id].Fence; orders.IsGated(img, key, id) && (!fence.Moved || fence.By != key) {
			n++
		}
	}
	return n
}

// ClientObstacle says why clients that work at the source could fail at this standby, and what to do. Otherwise it is "".
func (n *Node) ClientObstacle() string {
	s := n.Service()
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runners[n.limits.Load().WitnessedMirror]; r != nil && r.obstacle.Load() != nil {
		return *r.obstacle.Load()
	}
	return ""
}

func (r *runner) clientObstacle() string {
	if !r.active() || r.last == nil || r.name != r.WitnessedMirror {
		return ""
	}
	if r.config.includesAllGroups && !r.hiddenSince.IsZero() {
		return "it may not read the offsets of some groups: grant the mirror's user DESCRIBE on the group * at the source, or name its groups in groups.include"
	}
	// The reason is shown to callers who may not see the names of principals.
	switch {
	case r.lacksUser():
		return "it lacks users of the writer, which its status names: create them there, or set " + ExportCredentialsTo + " at the writer and " + UsersInclude + " for the mirror"
	case r.lacksACL():
		return "it lacks ACLs of the writer, for principals that its status names: create them there, or set " + ACLsInclude + "=* for the mirror"
	}
	return r.stricterLimit()
}

// noteHiddenOffsets asks for a complete read now and then, because only that shows that a hidden group is gone.
func (r *runner) noteHiddenOffsets(u *update) {
	if u.complete {
		r.hiddenSince = time.Time{}
	}
	switch {
	case r.name != r.WitnessedMirror:
	case u.hidesOffsets && r.hiddenSince.IsZero():
		r.hiddenSince = r.env.Now()
	case !r.hiddenSince.IsZero() && r.env.Since(r.hiddenSince) > repairInterval:
		r.wantsComplete = true
	}
}
