package witness

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/admin"
)

// Both sites can come to take writes. Topics are handed over one by one, so a switchover that is interrupted leaves some
// at each site, and the standby finishes it (V24). A forced failover from a released source leaves all of them at both,
// and the source closes its service listener (V25).

// maxFinishTimeouts bounds the delay between two attempts to finish a switchover, in timeouts.
const maxFinishTimeouts = 32

const switchingText = "a switchover to cluster %s is under way"

// beganHandover reports whether a switchover has closed a topic here since a beat. From then on the loss of the standby
// stops the writes, so the status cannot wait for the next beat.
func (s *Service) beganHandover(beat Status) bool {
	img, standby := s.Site.Newest(), core.MirrorKey{Cluster: beat.Peer, Mirror: s.Mirror}
	for id := range img.Topics {
		if fence := img.Sync[id].Fence; fence.By == standby && (!fence.Moved || !beat.handedOver) {
			return true
		}
	}
	return false
}

// finishing paces those attempts, because the producers wait during each.
type finishing struct {
	triedAt time.Time
	delay   time.Duration
}

// observeSplit completes an observation with the topics that this site has taken over while the other still writes.
func (l *loop) observeSplit(ctx context.Context, b *observation, key core.MirrorKey) error {
	view, destination := orders.WitnessView{Own: l.ownEntry(*b), Peer: b.peer.WitnessEntry}, &b.next.Destination
	// A takeover from a third site does not ask the witness, so it must not draw the clients from a site that has failed over.
	b.next.Source.AloneFirst = view.AloneFirst(b.next, hasSyncPattern(l.Site.Newest(), key), l.aloneFirst) ||
		b.mirror.Alone && routing.CopiesFromThirdSite(l.Mirror, l.Site.Newest(), l.Site.Registrations())
	halfway, contested := b.peer.Source.Handover && !b.mirror.Alone, b.peer.Source.AloneFirst && b.mirror.Alone
	// A source that runs and has not rejoined may not have heard of a failover.
	alive := l.env.Since(l.peerSeen) <= staleAfter(sharedTimeout(b.mirror.Timeout, b.peer.WitnessEntry))
	unaware := alive && b.mirror.Alone && !b.peer.Destination.Follows()
	if !halfway && !contested && !unaware {
		return nil
	}
	own, err := shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), mirror.DescribeBriefly{})
	if err != nil {
		return fmt.Errorf("this site's controller cannot read its own state (%w)", err)
	}
	if halfway {
		destination.SwitchedOver = switchedOver(own.Mirror, l.Site.Newest())
	} else {
		destination.FailedOver = failedOver(own.Mirror, l.Site.Newest(), b.mirror.ActingWriter)
	}
	return nil
}

// switchedOver names a topic that a switchover has brought here although the mirror still selects it, or returns "".
// A switchover that was meant for some topics only ends their patterns.
func switchedOver(own mirror.Description, img *image.Image) string {
	selector := own.Patterns.Compile()
	for _, t := range own.Topics {
		moved := t.Verb == mirror.VerbSwitchover && (t.Phase == mirror.Stopping || t.Phase == mirror.Stopped)
		if moved && stillHere(t, img) && selector.Select(t.Name) == pattern.Sync {
			return t.Name
		}
	}
	return ""
}

// failedOver reports whether the site serves the clients because of a failover. With a copy left, it serves none.
// The acting writer still serves them when they have deleted every topic (V44).
func failedOver(own mirror.Description, img *image.Image, actingWriter bool) (serves bool) {
	emptied := actingWriter
	for _, t := range own.Topics {
		if core.IsOldCopy(t.Name) { // it does not close the service listener
			continue
		}
		if t.Phase != mirror.Stopped {
			return false
		}
		serves, emptied = serves || t.Verb == mirror.VerbFailover && stillHere(t, img), emptied && !stillHere(t, img)
	}
	return serves || emptied
}

// stillHere is false for a topic that has since been deleted or handed back, or is a copy again.
func stillHere(t mirror.TopicDescription, img *image.Image) bool {
	_, exists := img.Topic(t.Topic)
	return exists && !img.Sync[t.Topic].Fence.Moved && img.Mirrors[t.Topic].State != image.MirrorMirroring
}

// resolveSplit acts on a beat that the witness has confirmed.
func (l *loop) resolveSplit(own, peer orders.WitnessEntry, timeout time.Duration) {
	var overruledAt, replacedAt time.Time
	if peer.Destination.FailedOver && !peer.IsRestoredStandby() && seenFailoverClosesListener {
		replacedAt = l.peerSeen
	}
	if own.IsOverruledBy(peer) {
		overruledAt = l.peerSeen
	}
	tookOver := !peer.Destination.Follows() && (peer.Source.Writes || l.Mirror.Covers(peer.Source.TakesOverBy)) && !peer.History.Behind
	l.locked(func() {
		l.overruledAt, l.replacedAt = overruledAt, replacedAt
		noteStart(&l.replacedSince, tookOver, l.env.Now())
	})
	if own.Destination.SwitchedOver == "" {
		l.finishing = finishing{}
	} else if l.mayFinishSwitchover(own, peer, timeout) && standbyFinishesSwitchover {
		l.finishSwitchover(own.Destination.SwitchedOver, timeout)
	}
}

// mayFinishSwitchover waits until the source has no topic that is not SYNC here, because that one would stay behind.
func (l *loop) mayFinishSwitchover(own, peer orders.WitnessEntry, timeout time.Duration) bool {
	// The standby confirms nothing while its moved topics wait for the others, and a switchover reads the metadata itself.
	gated := !peer.Source.Alone || peer.Source.Settling && finishWhileSettling
	inSync := own.Destination.Problem == "" && gated && peer.Source.Patterns == own.Destination.Patterns
	alive := l.series.Saw(peer) && l.env.Since(l.peerSeen) <= staleAfter(timeout) && own.Fitness.Unfit == ""
	// If the source has begun to mirror this site, an operator is bringing the topics back there.
	undisturbed := !own.Destination.Handover && !peer.Destination.Follows() && l.suspendedUntil(own.Fitness, peer.Fitness).IsZero()
	return inSync && alive && undisturbed && l.env.Since(l.finishing.triedAt) >= l.finishing.delay
}

// finishSwitchover needs no consent of the witness: like an operator's switchover, it is the source that hands over.
func (l *loop) finishSwitchover(moved string, timeout time.Duration) {
	l.finishing = finishing{l.env.Now(), min(max(2*l.finishing.delay, timeout), maxFinishTimeouts*timeout)}
	ctx, cancel := l.env.WithTimeout(l.ctx, actTimeout)
	defer cancel()
	command := mirror.StopTopics{Verb: mirror.VerbSwitchover}
	command.Consent.Automatic = true
	answer, err := shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), command)
	err = cmp.Or(err, admin.Refusal(int16(answer.Code), &answer.Text))
	for _, t := range answer.Topics {
		err = cmp.Or(err, admin.Refusal(int16(t.Code), &t.Text))
	}
	if err != nil {
		l.Log.Warn("an interrupted switchover could not be finished, which is retried", "mirror", string(l.Mirror), "moved", moved, "error", err)
		return
	}
	l.Log.Info("finishing an interrupted switchover", "mirror", string(l.Mirror), "moved", moved)
}

// isOverruled reports whether the other site has lately written that it serves the clients after a forced failover.
// One that has gone silent may be lost for good, and this site then has the only copy.
func (t *term) isOverruled(timeout time.Duration) (overruled bool) {
	t.locked(func() { overruled = !t.overruledAt.IsZero() && t.env.Since(t.overruledAt) < timeout })
	return overruled
}
