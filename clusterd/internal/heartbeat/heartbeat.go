// Package heartbeat lets only one running copy of a destination act for a mirror at its source (C16).
//
// A backup of a destination has the same cluster id, mirror name and credentials as the site itself, so only the fact that
// both are running tells it from a restart. The source's controller therefore keeps a request of the admitted run open.
// When another run appears, it answers that request with a challenge, and refuses the newcomer if the challenge comes back.
package heartbeat

import (
	"context"
	"maps"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

const (
	// HoldTime is how long the request of an admitted run is kept open.
	HoldTime = 2 * time.Second
	// challengeTime is how long an admitted run has to show that it is alive.
	challengeTime = 3 * time.Second
	// forgetTime is how long a silent run is remembered.
	forgetTime = time.Hour
)

// Beat is one request. Its fields are described in the schema of MirrorHeartbeat.
type Beat struct {
	Run, AdmittedRun     core.Incarnation
	Challenge            int64
	Refused, AfterOutage bool
	Idle                 bool
	Address              string
}

// Answer admits or refuses a run.
type Answer struct {
	Admitted      bool
	Challenge     int64
	Holder        core.Incarnation
	HolderAddress string
}

// holder is the run that may act for a mirror. Its run is zero while there is none.
type holder struct {
	// former is the run that it continues. Nodes that have not heard of their new controller still send that one.
	run, former       core.Incarnation
	address           string
	challenge, echoed int64
	open              int  // requests that are being held
	disconnected      bool // the newest of them ended with its connection
	heardAt           time.Time
	followedAt        time.Time // of the newest request that was not idle
	formerSince       time.Time // zero unless only the former run has been heard since then
	disconnectedAt    time.Time
	changed           chan struct{} // closed and replaced whenever a waiting request should look again
}

// follow makes the former run the holder again once control has returned to its node. The witness names the holder, and
// a standby that has never journaled that run would take itself for another copy.
func (h *holder) follow(heard core.Incarnation, now time.Time) {
	switch {
	case heard == h.run:
		h.formerSince = time.Time{}
	case h.formerSince.IsZero():
		h.formerSince = now
	case now.Sub(h.formerSince) > HoldTime+challengeTime && holderFollowsControl:
		h.run, h.former, h.formerSince = h.former, h.run, time.Time{}
	}
}

func (h *holder) hear(b Beat, now time.Time) {
	h.heardAt, h.address, h.disconnected = now, b.Address, false
	if !b.Idle || !idleMirrorDoesNotVouch {
		h.followedAt = now
	}
}

func (h *holder) notify() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// Registry is the soft state of one process. It is safe for concurrent use.
type Registry struct {
	env     shell.Env
	mu      sync.Mutex
	holders map[core.MirrorKey]*holder
}

// NewRegistry returns a registry that has admitted nobody.
func NewRegistry(env shell.Env) *Registry {
	return &Registry{env: env, holders: map[core.MirrorKey]*holder{}}
}

// Admitted returns the run that was admitted last for a mirror, or zero. The registry may be nil.
func (r *Registry) Admitted(key core.MirrorKey) (run core.Incarnation) {
	if r == nil {
		return run
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.holders[key]; h != nil {
		run = h.run
	}
	return run
}

// Admits reports whether a run may act for a mirror. The former one may too, because control of a multi-node site can
// return to the node that had it. The registry may be nil.
func (r *Registry) Admits(key core.MirrorKey, run core.Incarnation) bool {
	if r == nil || run == (core.Incarnation{}) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.holders[key]
	return h != nil && (run == h.run || run == h.former)
}

// HeardUntil is the time until which the newest request for a mirror shows that it follows this site, or zero if none has.
// It does so no longer than its connection lasts. The registry may be nil.
func (r *Registry) HeardUntil(key core.MirrorKey) (until time.Time) {
	if r == nil {
		return until
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.holders[key]; h != nil && !h.followedAt.IsZero() {
		if until = h.followedAt.Add(HoldTime); h.disconnectedAt.After(h.followedAt) && h.disconnectedAt.Before(until) {
			until = h.disconnectedAt
		}
	}
	return until
}

// Handle answers a request. It blocks for a few seconds at most. ctx ends when the request's connection does.
func (r *Registry) Handle(ctx context.Context, key core.MirrorKey, b Beat) (Answer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.holder(key)
	for {
		known := b.Run == h.run || b.Run == h.former
		switch vacant := h.run == (core.Incarnation{}); {
		case known:
			h.follow(b.Run, r.env.Now())
			return r.hold(ctx, h, b), nil
		case !vacant && b.AdmittedRun == h.run:
			h.former, h.run = h.run, b.Run
			h.notify()
			continue
		case b.Refused && (!vacant || b.AdmittedRun == core.Incarnation{}) && refusalLasts:
			// A run that was once admitted may return to a source that knows no other. It may have met another pair's source.
			return Answer{Holder: h.run, HolderAddress: h.address}, nil
		}
		incumbent := h.run
		alive := r.isAlive(ctx, h, b)
		switch {
		case ctx.Err() != nil:
			return Answer{}, ctx.Err()
		case h.run != incumbent: // another request was quicker
		case alive && oneRunPerMirror:
			return Answer{Holder: h.run, HolderAddress: h.address}, nil
		default:
			h.run, h.former = b.Run, core.Incarnation{}
			h.hear(b, r.env.Now())
			h.notify()
			return Answer{Admitted: true, Challenge: h.challenge}, nil
		}
	}
}

func (r *Registry) holder(key core.MirrorKey) *holder {
	if r.holders[key] == nil {
		maps.DeleteFunc(r.holders, func(_ core.MirrorKey, h *holder) bool { return r.env.Since(h.heardAt) > forgetTime })
		r.holders[key] = &holder{challenge: 1, heardAt: r.env.Now(), disconnected: true, changed: make(chan struct{})}
	}
	return r.holders[key]
}

// hold keeps the request of the admitted run until there is a new challenge.
func (r *Registry) hold(ctx context.Context, h *holder, b Beat) Answer {
	h.hear(b, r.env.Now())
	if b.Challenge != h.challenge || b.AdmittedRun != b.Run || b.Refused {
		return Answer{Admitted: true, Challenge: h.challenge}
	}
	if h.echoed < h.challenge {
		h.echoed = h.challenge
		h.notify()
	}
	h.open++
	r.wait(ctx, h, HoldTime, func() bool { return h.challenge != b.Challenge })
	h.open--
	admitted := b.Run == h.run || b.Run == h.former
	if admitted && ctx.Err() != nil {
		h.disconnected, h.disconnectedAt = true, r.env.Now()
		h.notify()
	}
	return Answer{Admitted: admitted, Challenge: h.challenge, HolderAddress: h.address}
}

// isAlive reports whether the admitted run responds to a challenge. A request that was sent before the challenge does
// not count, because it may be the last one of a process that has ended.
func (r *Registry) isAlive(ctx context.Context, h *holder, b Beat) bool {
	// A refused run gives the admitted one time to reconnect, and so does a new run after an outage.
	patient := (b.Refused || b.AfterOutage && b.AdmittedRun == core.Incarnation{}) && newcomerWaitsAfterOutage
	gone := func() bool {
		return !patient && h.open == 0 && (h.disconnected || r.env.Since(h.heardAt) > HoldTime+challengeTime)
	}
	if gone() {
		return false
	}
	h.challenge++
	h.notify()
	run, challenge := h.run, h.challenge
	r.wait(ctx, h, challengeTime, func() bool { return h.echoed >= challenge || h.run != run || gone() })
	return h.echoed >= challenge
}

// wait releases the mutex until done holds, the limit has passed or ctx ends.
func (r *Registry) wait(ctx context.Context, h *holder, limit time.Duration, done func() bool) {
	for deadline := r.env.Now().Add(limit); !done() && ctx.Err() == nil && r.env.Until(deadline) > 0; {
		r.sleep(ctx, r.env.Until(deadline), h.changed)
	}
}

func (r *Registry) sleep(ctx context.Context, limit time.Duration, changed <-chan struct{}) {
	r.mu.Unlock()
	defer r.mu.Lock()
	r.env.WaitFor(limit, ctx.Done(), changed)
}
