package witness

import (
	"cmp"
	"slices"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
)

// A site whose beat has failed cannot compare its journal with its entry. It may still rule out a restore, or find one (V21).

// skipComparison ends the doubt of a site whose beat has failed, unless the comparison is both needed and possible.
func (l *loop) skipComparison(b observation) {
	if b.unanswered && slowStartKeepsDoubt {
		return
	}
	l.locked(func() {
		if l.changesChecked, l.lostChanges = true, l.lostChanges || l.history.outlived; b.noMirror {
			l.lostChanges = l.unpaired.wasSource
		}
	})
	if l.history.compared && !b.noMirror || l.history.served && !l.history.compared {
		return
	}
	lone := l.loneTopics(l.Site.Newest())
	overtaken := b.read && !b.own.IsOf(l.pairing) && (len(lone) > 0 || l.unpaired.wasBehind) && l.isOvertaken(b, lone)
	alone := b.servesAlone(lone)
	outlived := l.history.outlived && (alone || l.unpaired.wasBehind)
	switch {
	case (outlived || overtaken) && !b.noMirror, b.noMirror && l.unpaired.behind:
		l.setDoubt(behindText)
	case l.mayBeLaterEntry(b) && (alone || l.hasStoppedTopic()): // it serves once it has replaced the entry
	case b.noMirror && !l.unpaired.undecided, b.read && !b.noMirror, b.mirror.Exists && (len(lone) == 0 && !b.mirror.ActingWriter || l.peerFollows(b, lone)):
		l.setDoubt("")
	}
}

// isOvertaken reports whether the other site has taken over since, for a site whose own entry is lost or a stranger's.
func (l *loop) isOvertaken(b observation, lone map[string]bool) bool {
	if b.peer.IsPeerOf(l.pairing) && b.peerWritesSince() && laterStandbyTakesPrecedence {
		return true
	}
	// If both sites were wiped since the backup, no entry is known to be this pair's, so the other site is asked.
	h := &l.history
	h.peerTookOver = h.peerTookOver || strangerAsksPeer && l.forgotTakeover(l.Site.Newest(), b.mirror, lone)
	return h.peerTookOver
}

// peerFollows asks the other site whether it copies this one, and has neither taken over nor more records.
func (l *loop) peerFollows(b observation, lone map[string]bool) bool {
	ctx, cancel := l.env.WithTimeout(l.ctx, storeTimeout)
	defer cancel()
	remote, err := l.Admin.DescribePeer(ctx, cmp.Or(b.mirror.Config, &mirror.SourceConfig{}).Settings)
	return err == nil && slices.ContainsFunc(remote.Mirrors, func(m messages.DescribeClusterMirrorsResponseMirror) bool {
		copied := 0
		for _, t := range m.Topics {
			if !lone[t.TopicName] {
				continue
			}
			if copied++; t.Phase != mirror.Async.String() && t.Phase != mirror.CatchingUp.String() {
				return false
			}
		}
		return m.MirrorName == string(l.Mirror) && m.SourceClusterId == string(l.Site.ID()) && copied > 0
	})
}
