package witness

import (
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

// wayBackInterval is the time between two checks that succeed, in failover timeouts.
const wayBackInterval = 3

// keepCheckingWayBack has the writer of a ready pair connect to its standby as it would to rejoin. Nothing else uses that
// address and login before a failover, so a changed password or firewall would go unnoticed until then.
func (t *term) keepCheckingWayBack() {
	failures := 0
	for pause := t.currentTimeout(); t.env.WaitFor(pause, t.ctx.Done()) == shell.TimedOut; {
		var err error
		if status, _ := t.Status(); status.Ready && status.Source == t.Site.ID() {
			err = t.reachStandby()
		}
		problem := ""
		if pause = t.currentTimeout(); err == nil {
			pause, failures = wayBackInterval*pause, 0
		} else if failures++; failures > 1 { // one failure may be a restart of the standby
			problem = err.Error()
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
