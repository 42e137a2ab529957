package control

import (
	"context"
	"errors"

	"lockstep/actors/core/controller"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

var errEnded = errors.New("the controller's term has ended")

// NewTerm returns the control plane for one term of a multi-node site. Begin follows, and then Close in any case.
func NewTerm(system *shell.System, hosts seam.Hosts, config Config) Server {
	c := New(system, &seam.Local{}, config)
	c.hosts = hosts
	return c
}

// Begin takes the place of Replay, Elect and Serve. Leaders that are still members keep their partitions.
func (c Server) Begin(begin controller.BeginTerm) error {
	replayed, err := c.Replay()
	if err != nil {
		return err
	}
	if err := c.publishMirroring(replayed); err != nil {
		return err
	}
	ctx := context.Background() // the end of the term fails all requests
	if done, err := shell.Call(ctx, c.Env(), c.controller, begin); err != nil {
		return err
	} else if done.Code != perr.None {
		return errors.New(done.Text)
	}
	// An allocation establishes ProducerPrefix.
	if _, err := shell.Call(ctx, c.Env(), c.ToController(), controller.AllocateProducerIDs{Count: 1}); err != nil {
		return err
	}
	c.Serve()
	return nil
}

// WithShared calls f with the shared state. Config.Changed is not called meanwhile.
func (c Server) WithShared(f func(Shared)) {
	c.publishing.Lock()
	defer c.publishing.Unlock()
	f(c.Shared())
}

func (c *Plane) ended() bool {
	select {
	case <-c.config.Ended:
		return true
	default:
		return false
	}
}
