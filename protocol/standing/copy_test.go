package standing

import "testing"

func TestAnyDoubtEndsProtection(t *testing.T) {
	for _, row := range []struct {
		doubt     func(*Copy)
		want      Cause
		confirmed bool
	}{
		{func(*Copy) {}, Protected, true},
		{func(c *Copy) { c.Proven = false }, Unproven, true},
		{func(c *Copy) { c.Failing = true }, Failing, true},
		{func(c *Copy) { c.Partial, c.Failing = true, true }, Unconfirmed, false},
		{func(c *Copy) { c.Unconfirmed = true }, Unconfirmed, false},
		{func(c *Copy) { c.Refused = true }, CatchingUp, false},
		{func(c *Copy) { c.Phase = "a phase of a later release" }, CatchingUp, false},
		{func(c *Copy) { c.WantsSync = false }, Async, false},
		{func(c *Copy) { c.WantsSync, c.Failing = false, true }, AsyncFailing, false},
		{func(c *Copy) { c.Paused = true }, Paused, false},
		{func(c *Copy) { c.UnregisterDenied = true }, UnregisterDenied, false},
		{func(c *Copy) { c.Superseded = true }, Superseded, false},
		{func(c *Copy) { c.Phase, c.Superseded = "STOPPED", true }, Stopping, false},
		{func(c *Copy) { c.Phase = "FAILED" }, Failed, false},
		{func(c *Copy) { c.Phase = "ORPHANED" }, Orphaned, false},
		{func(c *Copy) { c.Phase, c.WantsSync = "DIVERGED", false }, Diverged, false},
	} {
		c := Copy{Phase: "SYNC", WantsSync: true, Contacted: true, Proven: true}
		row.doubt(&c)
		if got := Of(c); got != row.want || got.Confirmed() != row.confirmed {
			t.Errorf("%+v: cause %d and confirmed %v, want %d and %v", c, got, got.Confirmed(), row.want, row.confirmed)
		}
	}
}
