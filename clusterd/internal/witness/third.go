package witness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/wire"
)

// A third site knows nothing of the witness, so it can take the pair's topics over while the pair has a writer of its
// own. If the other site of the pair then took them from there, both would serve the clients (V26).

// noteWriter records whether the other site writes alone. takesOver says that it is about to, whatever its entry shows.
func (l *loop) noteWriter(peer core.ClusterID, entry orders.WitnessEntry, takesOver bool) {
	if !takesOver && !entry.Source.Writes && entry.Source.TakesOverBy == "" || entry.History.Behind {
		peer = ""
	}
	readAt := l.env.Now()
	if lost := entry.Run == "" || l.series.Broken && !l.series.Trusts(entry); lost && lostEntryAsksPeer {
		readAt = time.Time{} // the read says nothing about the other site
	}
	l.locked(func() { l.loneWriter, l.writerReadAt = peer, readAt })
}

// RefuseTakeover says why this site must not take topics over by a mirror of a third site, or returns "". ofPair says
// whether they are the pair's, which only a standby can tell, because a takeover ends the patterns. The service may be nil.
func (s *Service) RefuseTakeover(name core.MirrorName, source core.ClusterID, ofPair bool) string {
	if s == nil || !peerWriterBlocksTakeover {
		return ""
	}
	var writer, peer, followed, heard core.ClusterID
	s.locked(func() {
		heard = s.heardPeer
		if t := s.term; t != nil {
			writer, peer, followed = t.loneWriter, t.peerKey.Cluster, t.status.Source
			// The standby of a restored site takes over by itself, with the copies that it has of the third site's topics.
			if t.doubt == behindText && t.peerAloneSince.IsZero() && followed == s.Site.ID() && restoredSiteLeavesThirdSite {
				writer = peer
			}
		}
	})
	if s.mayHaveLostPair() && wipedSiteKnowsItsPeer {
		writer = cmp.Or(writer, orders.UnfollowedPeer(s.Site.Newest(), s.Mirror, heard))
	}
	if writer == "" || writer == source {
		return ""
	}
	if !ofPair && peer != "" && followed == peer {
		return ""
	}
	return s.refusalFor(writer, name)
}

// AnnouncesTakeover reports whether a takeover from the source must go through TakeOver. ofPair is that of RefuseTakeover.
// A site without its mirror writes no entry. The service may be nil.
func (s *Service) AnnouncesTakeover(source core.ClusterID, ofPair bool) bool {
	return s != nil && s.Store != nil && !s.LacksWitness() && takeoverIsAnnounced && s.ConcernsPair(source, ofPair)
}

// ConcernsPair reports whether a takeover from the source may bring topics of the pair from a third site. Any site but a
// standby must assume that of every topic.
func (s *Service) ConcernsPair(source core.ClusterID, ofPair bool) (concerns bool) {
	s.locked(func() {
		if t := s.term; t != nil && t.peerKey.Cluster != "" && t.peerKey.Cluster != source {
			concerns = ofPair || t.status.Source != t.peerKey.Cluster
		}
	})
	return concerns
}

// TakeOver runs an operator's switchover or failover from a third site, once the witness has stored that it begins.
// That write depends on the other site's entry, so only one of two sites that try at the same time succeeds.
func (s *Service) TakeOver(ctx context.Context, third core.MirrorKey, cmd mirror.StopTopics) (mirror.TopicsAnswered, error) {
	return submit(ctx, s, request{kind: takeover, third: third}, func(ctx context.Context, _ core.Consent) (mirror.TopicsAnswered, error) {
		return shell.Call(ctx, s.env, s.Site.ToMirror(third.Mirror), cmd)
	})
}

// forbidRelease keeps the source of a standby from acting alone while that standby takes topics from a third site.
func forbidRelease(standby *orders.WitnessClaim) {
	if !standby.Alone && takeoverForbidsRelease {
		standby.Writes, standby.SwitchedTopics = true, 0
	}
}

// unfinishedTakeover returns the mirror that the site's last entry names, or "" once none of its topics is about to become writable.
func (l *loop) unfinishedTakeover(ctx context.Context, announced core.MirrorName) core.MirrorName {
	if announced == "" {
		return ""
	}
	third, err := shell.Call(ctx, l.env, l.Site.ToMirror(announced), mirror.DescribeBriefly{})
	img := l.Site.Newest()
	unfinished := func(t mirror.TopicDescription) bool {
		opening := t.Phase == mirror.Stopping || t.Phase == mirror.Stopped && img.Mirrors[t.Topic].Mirror == announced && img.IsCopy(t.Topic)
		return t.Moving || opening && t.Verb != mirror.VerbStop
	}
	if err == nil && !slices.ContainsFunc(third.Mirror.Topics, unfinished) {
		return ""
	}
	return announced
}

func (s *Service) refusalFor(writer core.ClusterID, name core.MirrorName) string {
	return fmt.Sprintf("cluster %s, the other site of this pair, takes writes by itself or is about to, and both would then serve clients: "+
		"run --pair --mirror %s at cluster %[1]s first. If it is lost for good, take the topics over here with --failover --force --mirror %[3]s",
		writer, wire.ShellQuote(s.Mirror), wire.ShellQuote(name))
}

// CheckAtStandby reports whether this site is a standby whose SYNC patterns select a topic that a command would take over
// from a third site. The pair's writer may have that topic too. It would hear nothing of a failover, so that is refused.
func (s *Service) CheckAtStandby(ctx context.Context, third mirror.Description, verb mirror.Verb, wanted func(name string) bool) (ofPair bool, refusal string) {
	ctx, cancel := s.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	own, err := shell.Call(ctx, s.env, s.Site.ToMirror(s.Mirror), mirror.DescribeBriefly{})
	if err != nil {
		return false, fmt.Sprintf("cannot read mirror %s, which may select the same topics (%v): repeat the command, or use --force", s.Mirror, err)
	}
	copied := func(t mirror.TopicDescription) bool { return t.Phase != mirror.Stopped && t.Phase != mirror.Stopping }
	isStandby := slices.ContainsFunc(own.Mirror.Topics, copied) || len(own.Mirror.Topics) == 0 && emptyStandbyLeavesThirdSite
	if own.Mirror.SourceCluster == third.SourceCluster || !isStandby || !standbyLeavesThirdSite {
		return false, ""
	}
	selector := own.Mirror.Patterns.Compile()
	i := slices.IndexFunc(third.Topics, func(t mirror.TopicDescription) bool {
		return copied(t) && wanted(t.Name) && selector.Select(t.Name) == pattern.Sync
	})
	if i >= 0 && verb == mirror.VerbFailover {
		refusal = fmt.Sprintf("this site is the standby of cluster %s, which may accept writes to topic %q too: "+
			"if that site is lost, run --failover --mirror %s first. If you are sure that it does not have the topic, use --force", own.Mirror.SourceCluster, third.Topics[i].Name, wire.ShellQuote(s.Mirror))
	}
	return i >= 0 && ownPatternsCountAsPair, refusal
}

// IsTurnedOff reports whether the site runs without the witness that its pair has had. The service may be nil.
func (s *Service) IsTurnedOff() bool {
	return s != nil && s.Store == nil && s.hadWitness(s.Site.Newest())
}

// LacksWitness reports whether the site runs without its witness, or has not read the other site's entry lately.
// The service may be nil.
func (s *Service) LacksWitness() (lacks bool) {
	if s == nil || s.Store == nil {
		return s.IsTurnedOff()
	}
	s.locked(func() { lacks = s.term == nil || s.env.Since(s.term.writerReadAt) > staleAfter(s.term.timeout) })
	return lacks && unreadWitnessAsksPeer
}

// MustAskPeer reports whether the witness may miss a takeover by the other site, which writes no entry once it has
// deleted its mirror. The service may be nil.
func (s *Service) MustAskPeer() (must bool) {
	if s != nil && quietPeerIsAsked {
		s.locked(func() { must = s.term != nil && !s.term.peerTroubledSince.IsZero() })
	}
	return must || s.LacksWitness()
}

// AskBeforeTakeover is RefuseTakeover for a site that must ask the other one. A site that the witness shows as quiet may be lost.
func (s *Service) AskBeforeTakeover(ctx context.Context, third mirror.Description) string {
	ctx, cancel := s.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	own, err := shell.Call(ctx, s.env, s.Site.ToMirror(s.Mirror), mirror.DescribeBriefly{})
	if err == nil && !own.Mirror.Exists && s.CannotFindPeer() {
		return fmt.Sprintf("this site has no mirror %s and cannot read the witness, so it cannot tell whether it was part of a pair whose other site takes the writes: "+
			"restore the link and repeat the command. If you are sure that no other site serves the clients, add --force", s.Mirror)
	}
	if err != nil || !own.Mirror.Exists || own.Mirror.SourceCluster == third.SourceCluster || !peerWriterBlocksTakeover {
		return ""
	}
	remote, err := s.Admin.DescribePeer(ctx, own.Mirror.Config)
	if err != nil && (s.Store == nil || s.LacksWitness()) && silentPeerMayWrite {
		return fmt.Sprintf("this site has no current entry of cluster %s from the witness, and cannot ask it whether it takes the writes (%v): "+
			"restore the link and repeat the command. If you are sure that it serves no clients, add --force", own.Mirror.SourceCluster, err)
	}
	if err != nil || remote.Failover == nil || !writesAfterTakeover(remote, s.Mirror, third.Topics) {
		return ""
	}
	return s.refusalFor(own.Mirror.SourceCluster, third.Mirror)
}

// CannotFindPeer reports whether a site with a witness has no mirror of the pair, and has not read its keys lately.
func (s *Service) CannotFindPeer() (cannot bool) {
	s.locked(func() {
		cannot = s.term == nil || s.term.peerKey.Cluster == "" && s.env.Since(s.term.keysReadAt) > staleAfter(s.term.timeout)
	})
	return cannot && s.Store != nil && unreadKeysMayHidePeer
}

// writesAfterTakeover reports whether a site still takes the writes of a topic that it has taken over by the named
// mirror, or of a wanted one that it has taken over by any mirror.
func writesAfterTakeover(site *messages.DescribeClusterMirrorsResponse, name core.MirrorName, wanted []mirror.TopicDescription) bool {
	taken, given, isWanted := map[core.TopicID]bool{}, map[core.TopicID]bool{}, map[core.TopicID]bool{}
	for _, t := range wanted {
		isWanted[t.Topic] = t.Phase != mirror.Stopped
	}
	for _, t := range site.Sources {
		given[t.TopicId] = t.Standing == registration.Superseded.String()
	}
	for _, m := range site.Mirrors {
		for _, t := range m.Topics {
			if t.Phase != mirror.Stopped.String() {
				given[t.TopicId] = true
			} else if (m.MirrorName == string(name) || isWanted[t.TopicId]) && t.Verb != mirror.VerbStop.String() {
				taken[t.TopicId] = true
			}
		}
	}
	maps.DeleteFunc(taken, func(id core.TopicID, _ bool) bool { return given[id] })
	return len(taken) > 0
}
