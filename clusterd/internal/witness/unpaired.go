package witness

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/journal"
	"lockstep/protocol/messages"
)

// unpairedWatch is what a site without a mirror learns from the entries of the pair that it belonged to (V21).
type unpairedWatch struct {
	// behind is set if the site was wiped, or restored to a time when it had no mirror. No gate covers its topics.
	behind bool
	// wasBehind is set too if its entry says so, because an operator deleted the mirror after the restore.
	wasBehind bool
	// wasSource is set if it was the source. A standby without topics would copy its state, and never take over.
	wasSource bool
	// undecided is set while an empty site waits for a beat of the other one. Without that, the entries may be those of
	// an earlier pair with the same names.
	undecided           bool
	firstRead           time.Time
	firstOwn, firstPeer orders.WitnessBeat
	lastPeer            orders.WitnessBeat
	lastPeerAt          time.Time
	registered          core.RegistrationEpoch // the newest in the journal at the first read
	startedEmpty        bool                   // its topics are then new, and no sign of a backup
}

// findWriter serves a site whose mirror was deleted or wiped. The key of its last entry still names the other site.
func (l *loop) findWriter(ctx context.Context) {
	ctx, cancel := l.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	// If the witness cannot be read, only the standby can tell a wiped site from a new one.
	l.unpaired.undecided = l.isUnregistered() && !l.history.served && l.hasJustStarted() && unreadWitnessAwaitsStandby
	defer l.locked(func() { l.unpaired.behind = l.unpaired.behind || l.wipedAndReplaced })
	prefix := entryKey(l.Mirror, l.Site.ID(), "")
	found, err := l.Store.Txn(ctx, journal.Txn{Gets: []journal.Get{{Range: journal.KeysUnder(prefix)}}})
	if err != nil {
		return
	}
	l.locked(func() { l.keysReadAt = l.env.Now() })
	if len(found.Gets[0]) != 1 {
		l.unpaired.undecided = false
		return
	}
	if name, err := url.PathUnescape(strings.TrimPrefix(found.Gets[0][0].Key, prefix)); err == nil {
		if own, peer, err := l.read(ctx, core.ClusterID(name)); err == nil {
			l.compareUnpaired(own.WitnessEntry, peer.WitnessEntry)
			// The standby of a site that has lost its data takes over by itself, and no entry of this site would stop it.
			// A standby that writes no beats may do so when it returns.
			// Any other wiped site cannot announce its takeover, so the other one could make the same.
			wiped := isNamedBy(own.WitnessEntry, peer.WitnessEntry) && l.isUnregistered()
			takesOver := (l.unpaired.behind || l.unpaired.undecided || wiped) && wipedSiteLeavesThirdSite || servesWithout(peer.WitnessEntry, own.WitnessEntry)
			// Nor can one that has deleted its mirror, which matters while the other site is still in the pair.
			takesOver = takesOver || l.peerStaysPaired(own.WitnessEntry, peer.WitnessEntry) && unpairedSiteLeavesThirdSite
			l.noteWriter(core.ClusterID(name), peer.WitnessEntry, takesOver)
		}
	}
}

// peerStaysPaired reports whether the other site still writes beats that name this one.
func (l *loop) peerStaysPaired(own, peer orders.WitnessEntry) bool {
	u := &l.unpaired
	if peer.WitnessBeat != u.lastPeer {
		u.lastPeer, u.lastPeerAt = peer.WitnessBeat, l.env.Now()
	}
	return isNamedBy(own, peer) && l.env.Since(u.lastPeerAt) <= staleAfter(sharedTimeout(0, peer))
}

// isNamedBy reports whether the other site's entry names the site that wrote own as its peer.
func isNamedBy(own, peer orders.WitnessEntry) bool { return own.Site != "" && peer.Peer == own.Site }

// servesWithout reports whether a source goes on serving the clients, by a release, now that its standby has no mirror.
func servesWithout(source, standby orders.WitnessEntry) bool {
	serves := source.Source.IsSettled() && !source.Source.Empty && source.Source.Closed == ""
	return serves && isNamedBy(standby, source) && standby.Destination.Follows() && wipedStandbyLeavesThirdSite
}

func (l *loop) compareUnpaired(own, peer orders.WitnessEntry) {
	u, img := &l.unpaired, l.Site.Newest()
	if u.firstRead.IsZero() {
		u.firstRead, u.firstOwn, u.firstPeer = l.env.Now(), own.WitnessBeat, peer.WitnessBeat
		u.registered = l.Site.Registrations().LastEpoch
	}
	paired := isNamedBy(own, peer) && !l.tookOverAfter(img, own)
	lost := paired && l.isUnregistered()
	// A site that took over and then deleted its mirror has no registration either, but it has its topics.
	u.wasSource = lost && (own.Source.IsSettled() || !own.Destination.Follows() && len(img.Topics) == 0) && wipedSourceServesNoChanges
	restored := own.History.Registered > 0 && len(img.Topics) > 0 && !u.startedEmpty && backupBeforePairingIsBehind
	mayBeWiped := own.Source.IsSettled() && own.WitnessBeat == u.firstOwn && wipedSourceIsBehind
	suspect := lost && !l.history.served
	// The backup can also be from between the deletion of the mirror and the next pairing.
	rewound := paired && !l.history.served && own.History.Registered > u.registered && !u.startedEmpty && backupBeforePairingIsBehind &&
		(len(l.loneTopics(img)) > 0 || orders.WritesWithoutCopies(img, l.Mirror))
	u.wasBehind = paired && !l.history.served && own.History.Behind && !peer.Destination.Follows() &&
		routing.HasWritableTopic(l.Mirror, img, l.Site.Registrations()) && behindOutlastsMirror
	u.behind = rewound || u.wasBehind || suspect && (restored || mayBeWiped && peer.WitnessBeat != u.firstPeer)
	u.undecided = suspect && mayBeWiped && !u.behind && l.env.Since(u.firstRead) < staleAfter(sharedTimeout(0, peer))
}

// tookOverAfter reports whether the site has taken topics back from the other since it wrote an entry, as it can without
// its witness flags. That entry is then no sign of a restore.
func (s *Service) tookOverAfter(img *image.Image, entry orders.WitnessEntry) bool {
	for _, own := range img.Mirrors {
		if own.Mirror == s.Mirror.Failback() && entry.WrittenMs != 0 && own.MovedAtMs > entry.WrittenMs {
			return laterTakeoverOutdatesEntry
		}
	}
	return false
}

// isWipedSource reports whether the site has a new mirror since it was wiped, and its old standby still follows it. That
// standby has the only users and ACLs of the pair.
func (l *loop) isWipedSource(b observation) bool {
	copied := l.pairing.RoleChanges > 0 || b.mirror.ClaimedMs != 0 // it has them back, and may have taken the writes since
	return l.unpaired.wasSource && !copied && l.namesSamePeer(b) && b.peer.Run != "" && b.peer.Destination.Follows() && newMirrorDoesNotUndoWipe
}

// isUnregistered reports whether the journal shows no trace of a pair. Deleting the mirror keeps the registrations' epoch
// and the record of the witness.
func (s *Service) isUnregistered() bool {
	return s.Site.Registrations().LastEpoch == 0 && !s.hadWitness(s.Site.Newest())
}

// NoteFailover hears that a mirror has taken topics of this site over, and reports whether the site may have lost that
// mirror's registrations. The site was wiped if that is the pair's mirror, and it knows neither of a pair nor of one of
// those topics. The service may be nil.
func (s *Service) NoteFailover(standby core.MirrorKey, topics []messages.SupersedeMirrorTopicsRequestTopicState) (lost bool) {
	if !s.Decides(standby.Mirror) {
		return false
	}
	// Only its journal keeps a restored site closed if it is restarted without the witness.
	s.locked(func() {
		lost = s.term != nil && s.term.doubt == behindText && s.term.peerKey == standby && restoredSiteObeysStandby
	})
	if !s.isUnregistered() {
		return lost
	}
	img := s.Site.Newest()
	lacks := slices.ContainsFunc(topics, func(t messages.SupersedeMirrorTopicsRequestTopicState) bool { return img.Topics[t.TopicId] == nil })
	s.locked(func() {
		if t := s.term; t != nil && t.doubt != "" && (lacks || t.wipedAndReplaced) {
			lost, t.wipedAndReplaced, t.doubt = true, true, behindText
			shell.Signal(t.doubtChanged)
		}
	})
	return lost
}
