package ctl

import (
	"context"
	"time"

	"lockstep/actors/shell"
	"lockstep/protocol/admin"
)

// Host is the clock and the network of the commands `mirrors` and `targets`. Its zero value uses the real ones.
type Host struct {
	Env shell.Env
	// Connect, if set, returns the client of the cluster at these addresses.
	Connect func(seeds []string) *admin.Client
}

// hosted gives a command its Host.
type hosted struct{ host Host }

// AfterApply is called by kong before the command runs.
func (h *hosted) AfterApply(host Host) error {
	h.host = host
	return nil
}

// sleep returns the error of ctx if that ends first.
func (h Host) sleep(ctx context.Context, d time.Duration) error {
	h.Env.WaitFor(d, ctx.Done())
	return ctx.Err()
}
