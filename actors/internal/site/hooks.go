package site

import (
	"context"
	"sync"

	"lockstep/actors/shell"
)

// TermHooks runs the services that exist only on the controller. A hook that is added during a term starts at once.
type TermHooks struct {
	Env shell.Env

	mu               sync.Mutex // held while setups run, so it is taken with Env.Lock
	setups, services []func(context.Context)
	ctx              context.Context // nil between terms
	cancel           context.CancelFunc
	running          shell.Group
}

// AddSetup adds a function that returns before the services of a term start. It must not add hooks.
func (h *TermHooks) AddSetup(setup func(context.Context)) {
	h.Env.Lock(&h.mu)
	defer h.mu.Unlock()
	if h.setups = append(h.setups, setup); h.ctx != nil {
		setup(h.ctx)
	}
}

// AddService adds a function that runs on its own goroutine in each term.
func (h *TermHooks) AddService(service func(context.Context)) {
	h.Env.Lock(&h.mu)
	defer h.mu.Unlock()
	if h.services = append(h.services, service); h.ctx != nil {
		h.start(h.ctx, service)
	}
}

func (h *TermHooks) start(ctx context.Context, service func(context.Context)) {
	h.running.Go(h.Env, func() { service(ctx) })
}

// Begin starts the hooks for a term.
func (h *TermHooks) Begin() {
	h.Env.Lock(&h.mu)
	defer h.mu.Unlock()
	h.ctx, h.cancel = context.WithCancel(context.Background())
	for _, setup := range h.setups {
		setup(h.ctx)
	}
	for _, service := range h.services {
		h.start(h.ctx, service)
	}
}

// End cancels the context of the term, if there is one, and waits for its services.
func (h *TermHooks) End() {
	h.Env.Lock(&h.mu)
	if h.ctx != nil {
		h.cancel()
		h.ctx = nil
	}
	h.mu.Unlock()
	h.running.Wait(h.Env)
}
