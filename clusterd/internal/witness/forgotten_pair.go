package witness

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// A site that is wiped and starts without its witness flags has no trace of its pair. Only the other site can tell it (V26).

const (
	reminderInterval = time.Second
	// reminderWait leaves time for one reminder that hangs and one that arrives.
	reminderWait = 2*reminderInterval + storeTimeout
)

// keepRemindingPeer names this site to the other one while it does not follow that site, and the pair is not ready.
func (t *term) keepRemindingPeer() {
	for t.env.WaitFor(reminderInterval, t.ctx.Done()) == shell.TimedOut {
		if status, _ := t.Status(); !status.Ready && status.Peer != "" && status.Source != status.Peer && writerRemindsPeer {
			t.remindPeer()
		}
	}
}

func (t *term) remindPeer() {
	ctx, cancel := t.env.WithTimeout(t.ctx, storeTimeout)
	defer cancel()
	if own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.BeginBeat{}); err == nil && own.Exists {
		request := &messages.DescribeClusterMirrorsRequest{FailoverOnly: true, MirrorNames: []string{string(t.Mirror)}, PairedClusterId: string(t.Site.ID())}
		_, _ = t.Admin.AskPeer(ctx, own.Config.Settings, request) // the other site is usually down, and the next reminder follows
	}
}

// NotePeer hears of the other site's mirror from a reminder, or from a report under a registration that this site lacks.
// The service may be nil.
func (s *Service) NotePeer(key core.MirrorKey) {
	if s != nil && key.Mirror == s.Mirror {
		s.locked(func() { s.heardPeer = key.Cluster })
	}
}

// mayHaveLostPair reports whether the site runs without a witness, and no mirror has ever registered here.
func (s *Service) mayHaveLostPair() bool {
	return s.Store == nil && s.Site.Registrations().LastEpoch == 0
}

// UntilReminded returns how long a takeover by the named mirror must still wait for a reminder. The service may be nil.
func (s *Service) UntilReminded(name core.MirrorName) time.Duration {
	if s == nil || s.Mirror.Covers(name) || !s.mayHaveLostPair() || !takeoverAwaitsReminder {
		return 0
	}
	return max(reminderWait-s.env.Since(s.started), 0)
}
