package witness

import (
	"context"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

// takeoverNews is what a site without topics knows of a takeover by its standby. One that was restored repeats an old
// takeover, which only the witness can tell.
type takeoverNews struct {
	told            bool      // by the standby itself, until the witness has this site as the standby
	readAt          time.Time // of the standby's entry
	alone, restored bool      // what that entry says
	denied          bool      // it is the current entry of a standby, or of one that was restored to its time as the writer
}

// isStale reports whether the standby's entry was read too long ago to count.
func (n takeoverNews) isStale(now time.Time, timeout time.Duration) bool {
	return now.Sub(n.readAt) > staleAfter(timeout)
}

func (l *loop) peerIsWriting(b observation) bool {
	return b.peer.Run != "" && (b.peer.WitnessBeat != l.peerBeat || l.env.Since(l.peerSeen) <= staleAfter(sharedTimeout(b.mirror.Timeout, b.peer.WitnessEntry)))
}

// ShowsNoTakeover reports whether the standby's entry contradicts news of a takeover (V21). The service may be nil.
func (s *Service) ShowsNoTakeover(standby core.MirrorKey) bool {
	news, current := s.newsOf(standby)
	return current && news.denied
}

// LacksTakeover is also true if the standby's entry is old, or says that it was restored. The service may be nil.
func (s *Service) LacksTakeover(standby core.MirrorKey) bool {
	news, current := s.newsOf(standby)
	return current && (!news.alone || news.restored)
}

// newsOf returns what the entry of a standby says, and whether it was read lately.
func (s *Service) newsOf(standby core.MirrorKey) (news takeoverNews, current bool) {
	if s.Decides(standby.Mirror) {
		s.locked(func() {
			if t := s.term; t != nil && t.peerKey == standby {
				news, current = t.takeover, !t.takeover.isStale(s.env.Now(), t.timeout)
			}
		})
	}
	return news, current
}

// YieldsTo hears from the standby whether it has taken over, and reports whether its patterns must stay for now. They keep
// new topics closed and admin changes unacknowledged until this site has rejoined. The service may be nil.
func (s *Service) YieldsTo(ctx context.Context, standby core.MirrorKey, tookOver bool) bool {
	if s.IsTurnedOff() && standby.Mirror == s.Mirror && turnedOffSiteHearsTakeover {
		s.locked(func() {
			if s.term != nil {
				s.term.peerMayServe = tookOver // no beat can tell it
			}
		})
	}
	if !s.Decides(standby.Mirror) || !emptySourceYieldsFirst {
		return false
	}
	img, t := s.Site.Newest(), s.current()
	if t != nil && !tookOver {
		s.locked(func() { t.takeover.told = false })
	}
	if t == nil || !tookOver || !routing.GatesNewTopics(s.Mirror, img) || !routing.OpensByPatterns(s.Mirror, img, s.Site.Registrations()) {
		return false
	}
	own, err := shell.Call(ctx, s.env, s.Site.ToMirror(s.Mirror), mirror.DescribeBriefly{})
	if err == nil && (own.Mirror.SourceCluster != standby.Cluster || len(own.Mirror.Include) > 0) {
		return false
	}
	s.locked(func() { t.takeover.told = true })
	shell.Signal(t.doubtChanged)
	return true
}

// WasReplacedBy reports whether this site knows that its standby has taken the writes. That site no longer says so once
// this one has rejoined, which is when its patterns end here. The service may be nil.
func (s *Service) WasReplacedBy(standby core.MirrorKey) (replaced bool) {
	if s.Decides(standby.Mirror) {
		s.locked(func() { replaced = s.term != nil && (s.term.takeover.told || s.term.peerLeads || s.term.followedFirst) })
	}
	return replaced
}

// toldOfTakeover says what the standby's news requires while its patterns are here. A rejoin replaces this site's ACLs
// and users, so it also needs the standby's entry to agree, if that can be read.
func (t *term) toldOfTakeover() (closes, rejoins bool) {
	var news takeoverNews
	var unread bool
	t.locked(func() { news, unread = t.takeover, t.takeover.isStale(t.env.Now(), t.timeout) })
	closes = news.told && !news.restored && routing.GatesNewTopics(t.Mirror, t.Site.Newest())
	return closes, closes && (news.alone || unread)
}

// peerIsRestoredStandby reports whether the other site looks like the writer only because of its backup (V21).
func (t *term) peerIsRestoredStandby() (restored bool) {
	t.locked(func() {
		restored = t.takeover.restored && t.takeover.denied && !t.takeover.isStale(t.env.Now(), t.timeout)
	})
	return restored && rejoinSparesRestoredStandby
}
