package witness

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// A pair without topics still has users, ACLs and applications that create the next topic. No topic records who takes
// the writes after a failover, so the entry at the witness does, until the other site has registered its patterns (V44).

// observeEmpty completes the observation of a site whose mirror has, or had, no topic.
func (l *loop) observeEmpty(b *observation, key core.MirrorKey) {
	if b.next.Destination.Writes && b.mirror.Empty && b.peer.Destination.Alone {
		b.next.Destination.Problem = "it takes the writes of a topic and copies none: run clusterctl mirrors --pair"
	}
	b.next.Destination.Problem = cmp.Or(b.next.Destination.Problem, l.refuseEmptyMove(*b, false))
	recorded := b.own.IsOf(l.pairing) && b.own.Destination.TookOverEmpty || l.tookOverEmpty // the witness may have been emptied
	tookOver := recorded && b.mirror.Alone && !hasSyncPattern(l.Site.Newest(), key) && emptyTakeoverIsRecorded
	b.next.Destination.TookOverEmpty = tookOver
	replaced := l.replacedWithoutTopics(*b, key)
	inherited := b.own.IsOf(l.pairing) && b.own.Destination.FollowedFirst // from an earlier run or controller
	l.locked(func() {
		l.tookOverEmpty, l.peerTookOverEmpty = tookOver, (b.peer.Destination.TookOverEmpty || replaced) && b.mirror.Alone && !tookOver
		l.peerLeads = (l.peerLeads || l.peerTookOverEmpty) && !b.peer.Destination.Follows()
		l.takeover = takeoverNews{told: l.takeover.told && b.mirror.Alone, readAt: l.env.Now(), alone: !b.peer.Destination.Follows(), restored: b.peer.History.Behind,
			denied: b.peer.IsRestoredStandby() || b.peer.Destination.Follows() && l.peerIsWriting(*b)}
		l.followedFirst = !b.mirror.Alone && (l.followedFirst || inherited || !b.peer.Destination.Follows())
		b.next.Destination.FollowedFirst = l.followedFirst && b.mirror.Empty
		if l.peerMayServe = b.peer.Destination.Writes || l.peerLeads || l.yieldsClients(*b, key.Cluster); l.peerTookOverEmpty {
			shell.Signal(l.doubtChanged) // the service listener must close before this site rejoins, which opens the other's
		}
	})
}

// hasEndedPatterns reports whether a standby still has the patterns of a site that no longer follows it. After a takeover
// they would close new topics and hold admin changes. Without topics they would also end the record of the takeover.
func (l *loop) hasEndedPatterns(b observation) bool {
	img := l.Site.Newest()
	if b.mirror.Alone || b.peer.Destination.Follows() || !hasSyncPattern(img, core.MirrorKey{Cluster: l.peerID, Mirror: l.Mirror}) {
		return false
	}
	return b.mirror.Empty || !b.peer.History.Behind && !routing.HasWritableTopic(l.Mirror, img, l.Site.Registrations()) && standbyDropsEndedPatterns
}

// dropEndedPatterns acts for the other site, which may be unable to log in, and withdraws its patterns only once. A restore
// can bring them back.
func (l *loop) dropEndedPatterns(ctx context.Context, b observation, key core.MirrorKey) error {
	if !l.hasEndedPatterns(b) || !l.series.Saw(b.peer.WitnessEntry) {
		return nil
	}
	return l.dropPatterns(ctx, key)
}

// dropAfterRejoin does the same on the other site's own word. That site may be lost before its entry shows the takeover.
func (t *term) dropAfterRejoin(ctx context.Context, remote *messages.DescribeClusterMirrorsResponse) error {
	ended := slices.ContainsFunc(remote.Mirrors, func(m messages.DescribeClusterMirrorsResponseMirror) bool {
		return m.MirrorName == string(t.Mirror) && len(m.IncludePatterns) == 0
	})
	if !ended || !rejoinDropsEndedPatterns {
		return nil
	}
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
	img, key := t.Site.Newest(), core.MirrorKey{Cluster: own.Mirror.SourceCluster, Mirror: t.Mirror}
	follows := len(own.Mirror.Include) > 0 && !routing.HasWritableTopic(t.Mirror, img, t.Site.Registrations())
	if err != nil || !follows || !hasSyncPattern(img, key) {
		return err
	}
	return t.dropPatterns(ctx, key)
}

func (s *Service) dropPatterns(ctx context.Context, key core.MirrorKey) error {
	drop := registration.RegisterPatterns{Key: key, Replaced: true}
	answer, err := shell.Call(ctx, s.env, s.Site.ToRegistration(), drop)
	if err == nil && answer.Code == perr.FencedStateEpoch {
		drop.Revision = answer.Revision
		_, err = shell.Call(ctx, s.env, s.Site.ToRegistration(), drop)
	}
	return err
}

// refuseEmptyMove says why a standby without topics may not take over yet, or returns "".
func (l *loop) refuseEmptyMove(b observation, planned bool) string {
	switch {
	case !b.mirror.Empty || b.mirror.Alone:
	case l.hasEndedPatterns(b) && emptyMoveAwaitsEndOfPatterns:
		return "it has yet to confirm that the other site has stopped mirroring it: start that site, or repair its connection to the witness"
	case planned && l.env.Since(l.peerSeen) > staleAfter(sharedTimeout(b.mirror.Timeout, b.peer.WitnessEntry)) && emptySwitchoverNeedsSource:
		return "the source does not write to the witness, so it may go on serving its clients: repair it, or use --failover if it is lost"
	}
	return ""
}

// yieldsClients decides between two sites without topics that follow each other: the one that did so first is the standby.
// The witness may have lost that fact, and the cluster ids then decide.
func (l *loop) yieldsClients(b observation, peer core.ClusterID) bool {
	if b.mirror.Empty && !b.mirror.Alone && b.peer.Destination.Follows() && b.peer.Destination.FollowedFirst == l.followedFirst {
		return l.Site.ID() > peer
	}
	return l.followedFirst
}

// noteUnseenFollowing keeps a site without topics from serving the clients while it cannot use the witness, if it follows
// the other or last saw that one writing alone. Two sites may follow each other, and only their entries say which yields.
func (l *loop) noteUnseenFollowing(b observation, observeErr error) {
	if !b.unanswered {
		l.locked(func() {
			yields := !b.mirror.Alone && emptyFollowerNeedsWitness || l.loneWriter != "" && emptySiteRemembersWriter
			l.followsUnseen = observeErr != nil && b.mirror.Empty && yields
		})
	}
}

// replacedWithoutTopics reports whether the standby has taken over topics that this site was just deleting, and no other.
// No topic here is then marked as handed over.
func (l *loop) replacedWithoutTopics(b observation, key core.MirrorKey) bool {
	img, peer := l.Site.Newest(), b.peer.WitnessEntry
	l.wasFollowed = b.mirror.Alone && (l.wasFollowed || peer.Destination.Follows() && hasSyncPattern(img, key))
	restored := peer.History.Behind && backupReplacesNoWriter // its topics come from an earlier time as the writer
	return l.wasFollowed && !peer.Destination.Follows() && peer.Source.Writes && peer.Destination.Stopped == "" && !restored &&
		!b.next.Source.Writes && !routing.WritesForPair(l.Mirror, img, l.Site.Registrations())
}

// bothEmpty reports whether a standby without topics has seen its source write that it has none either.
func (l *loop) bothEmpty(b observation) bool {
	return b.mirror.Empty && !b.mirror.Alone && b.peer.Source.Empty && b.peer.Source.IsSettled() && b.peer.Source.Patterns == b.mirror.Patterns && l.series.Saw(b.peer.WitnessEntry)
}

func hasSyncPattern(img *image.Image, key core.MirrorKey) bool {
	return len(img.PatternsOf(key).Selector.Patterns(pattern.Sync)) > 0
}

// awaitsPatterns reports whether the site should follow the other although none of its topics was taken over.
func (t *term) awaitsPatterns() (awaits bool) {
	t.locked(func() { awaits = t.peerTookOverEmpty })
	_, told := t.toldOfTakeover()
	return awaits || told
}

// letSourceYield runs before a failover. A source that has no topic to hear of it by closes its service listener only after
// its next beat, so this site waits for that, unless the source is silent.
func (l *loop) letSourceYield(b observation, timeout time.Duration) {
	if b.mirror.Empty && l.env.Since(l.peerSeen) <= staleAfter(timeout) {
		l.locked(func() { l.sourceYieldsBy = l.env.Now().Add(3 * period(timeout)) })
	}
}
