package witness

import (
	"context"
	"fmt"
	"time"

	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// wayBackInterval is the time between two checks that succeed, in failover timeouts.
const wayBackInterval = 3

// keepCheckingWayBack has the writer of a ready pair connect to its standby as it would to rejoin. Nothing else uses that
// address and login before a failover, so a changed password or firewall would go unnoticed until then.
func (t *term) keepCheckingWayBack() {
	var failures int
	var due time.Time
	for t.env.WaitFor(period(t.currentTimeout()), t.ctx.Done()) == shell.TimedOut {
		problem := ""
		if status, _ := t.Status(); !status.Ready || status.Source != t.Site.ID() {
			failures, due = 0, time.Time{} // the first check follows as soon as the pair is ready
		} else if t.env.Now().Before(due) {
			continue
		} else if err := t.reachStandby(); err == nil {
			failures, due = 0, t.env.Now().Add(wayBackInterval*t.currentTimeout())
		} else if failures++; failures > 1 { // one failure may be a restart of the standby
			problem, due = err.Error(), t.env.Now().Add(t.currentTimeout())
		} else {
			due = t.env.Now().Add(staleAfter(t.currentTimeout())) // by then a standby that is down has ended the readiness
		}
		t.locked(func() { t.noWayBack = problem })
	}
}

func (t *term) reachStandby() error {
	ctx, cancel := t.env.WithTimeout(t.ctx, actTimeout)
	defer cancel()
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
	if err == nil {
		_, err = t.askPeerID(own.Mirror.Config)
	}
	return err
}

// RefusePatterns says why a standby's patterns must not change now, or returns "". A lost source could not confirm the
// change, and no automatic failover would follow (V8).
func (s *Service) RefusePatterns(ctx context.Context, config map[string]string) string {
	status, _ := s.Status()
	if !status.Decides || status.Source != status.Peer || !patternsWaitForTakeover {
		return ""
	}
	ctx, cancel := s.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := s.Admin.AskPeer(ctx, config, &messages.ListClusterMirrorsRequest{}); err != nil {
		return fmt.Sprintf("cluster %s does not respond (%v), and a change of the patterns would prevent the automatic failover: "+
			"repeat the command when it responds, or when this site has taken over", status.Peer, err)
	}
	return ""
}
