package witness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/messages"
)

// A site that starts without its witness may have been restored to a time when it wrote alone, so it asks the other site
// first. It serves if that does not respond, because turning the witness off is the way out when both are lost (V21).

const (
	askingPeerText    = "runs without its witness, and is asking the other site for a newer state of its topics"
	peerTurnedOffText = "the source has acknowledged records alone since it started without its witness"
)

// askPeerInstead takes the place of the loop's comparison. It returns when the site may serve.
func (t *term) askPeerInstead() {
	for began, newer := t.env.Now(), ""; ; {
		found, err := t.findNewerAtPeer()
		if err == nil {
			newer = found
		}
		if newer == "" && (err == nil || t.env.Since(began) >= t.currentTimeout()) {
			break
		}
		if newer != "" {
			t.locked(func() {
				t.status.Reason = fmt.Sprintf("cluster %s runs without its witness and acknowledges nothing alone, because the other site %s: "+
					"run clusterctl mirrors --pair", t.Site.ID(), newer)
			})
		}
		if t.env.WaitFor(period(t.currentTimeout()), t.ctx.Done()) != shell.TimedOut {
			return
		}
	}
	t.cleared.Store(true)
	t.locked(func() { t.doubt, t.status = "", Status{} })
	shell.Signal(t.doubtChanged)
}

// findNewerAtPeer says what the other site has done that keeps this one from serving alone, or returns "". It looks
// only if the mirror has had a witness.
func (t *term) findNewerAtPeer() (newer string, _ error) {
	ctx, cancel := t.env.WithTimeout(t.ctx, storeTimeout)
	defer cancel()
	img := t.Site.Newest()
	lone := t.loneTopics(img)
	if turnedOffSiteDoubtsOldMove {
		maps.Copy(lone, t.openingTopics(img)) // a backup can be from the middle of a takeover, which the site now completes
	}
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.BeginBeat{})
	if err != nil || !own.Witnessed {
		return "", err
	}
	if len(lone) == 0 && !own.ActingWriter && !routing.OpensByPatterns(t.Mirror, img, t.Site.Registrations()) {
		return "", nil
	}
	remote, err := t.Admin.DescribePeer(ctx, own.Config.Settings)
	if err != nil {
		return "", err
	}
	for _, theirs := range t.topicsOf(remote, lone) {
		// A standby that has registered since the backup has newer records, and may take over because of that.
		if isLaterTakeover(img, theirs) || theirs.Phase != mirror.Stopped.String() && t.forgotRegistration(theirs) {
			return fmt.Sprintf("has a newer state of topic %q, as after a restore of this site", theirs.TopicName), nil
		}
	}
	if t.isSuccessor(remote) && turnedOffSiteSeesEmptyTakeover {
		return "has taken over and serves the clients", nil
	}
	return "", nil
}

// isSuccessor reports whether the other site serves the clients because it has taken over from this one.
func (s *Service) isSuccessor(remote *messages.DescribeClusterMirrorsResponse) bool {
	tookOver := remote.Failover != nil && remote.Failover.TookOver && remote.Failover.MirrorName == string(s.Mirror)
	return tookOver && slices.ContainsFunc(remote.Mirrors, func(m messages.DescribeClusterMirrorsResponseMirror) bool {
		return m.MirrorName == string(s.Mirror) && m.SourceClusterId == string(s.Site.ID())
	})
}

// waitsForPeer reports whether a process without a witness must wait for askPeerInstead. Nodes other than the controller
// know of an earlier witness only from their image, which has no record of it at a site that was never followed.
func (s *Service) waitsForPeer(img *image.Image) bool {
	return turnedOffSiteAsksPeer && (s.NodeLease == 0 || s.hadWitness(img) || img.Contact == image.ContactUnknown && s.tookOver(img))
}

func (s *Service) tookOver(img *image.Image) bool {
	for id, own := range img.Mirrors {
		if own.Mirror == s.Mirror && own.Era > 0 && orders.IsUngated(img, id, s.Mirror) {
			return formerStandbyNodesWait
		}
	}
	return false
}

func (s *Service) hadWitness(img *image.Image) bool {
	return orders.WitnessedPeer(img, s.Mirror) != ""
}

// WritesWithoutWitness reports whether the site acknowledges records of its pair alone, which no entry at the witness shows.
func (s *Service) WritesWithoutWitness() bool {
	img := s.Site.Newest()
	return s.Store == nil && !s.mayRunOnBackup(img) && len(s.loneTopics(img)) > 0
}

// refuseBesideTurnedOff asks a source that has lost records before the standby replaces it. It may have started without
// its witness while this site was away. Silence counts as no, because a failover is for a source that does not respond.
func (l *loop) refuseBesideTurnedOff(b observation) string {
	if l.peerTurnedOff.Run != "" && turnedOffSourceIsRemembered {
		return peerTurnedOffText
	}
	lost := b.peer.History.Behind || b.mirror.SourceLost || b.mirror.Diverged
	if !lost || l.Admin.DescribePeer == nil || b.mirror.Config == nil || !standbyAsksRestoredSource {
		return ""
	}
	// A source that writes to the witness during the question makes this beat fail, so the next attempt must not ask again.
	if l.env.Since(l.sourceAskedAt) <= staleAfter(b.mirror.Timeout) && answerServesNextAttempt {
		return ""
	}
	ctx, cancel := l.env.WithTimeout(l.ctx, min(b.mirror.Timeout/4, storeTimeout))
	defer cancel()
	if remote, err := l.Admin.DescribePeer(ctx, b.mirror.Config.Settings); err != nil || remote.Failover == nil || !remote.Failover.WritesAlone {
		l.sourceAskedAt = l.env.Now()
		return ""
	}
	l.peerTurnedOff = b.peer.WitnessBeat
	return peerTurnedOffText
}

// observeTurnedOff keeps that answer, also across a restart, until the source writes to the witness again and no
// longer counts as restored. Until then its entry would let this site take over.
func (l *loop) observeTurnedOff(b *observation) {
	if l.peerTurnedOff = cmp.Or(l.peerTurnedOff, b.own.PeerTurnedOff); l.peerTurnedOff != b.peer.WitnessBeat && !b.peer.History.Behind {
		l.peerTurnedOff = orders.WitnessBeat{}
	}
	b.next.PeerTurnedOff = l.peerTurnedOff
}
