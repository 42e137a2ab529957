package bus

import (
	"context"

	"lockstep/actors/core"
)

// question is what commands to a source are about.
type question struct {
	mirror core.MirrorName
	topic  core.TopicID
}

// outgoing is the newest command about a topic; its attempts end with ctx.
type outgoing struct {
	generation core.Generation
	ctx        context.Context
	withdraw   context.CancelFunc

	// These need Bus.mu.
	shared  bool // an attempt is in flight together with other topics
	answers int  // a response makes the attempts that still wait pointless
}

// newest returns what the attempts of a command share. Its context ends when a newer command about the topic begins, and with it
// the connection that carries them. A source that speaks only the KIP reads no numbers: a Register that it meets after a
// later Unregister would gate it on nobody (F16, model C4). It needs b.mu.
func (b *Bus) newest(about question, g core.Generation) *outgoing {
	o := b.out[about]
	if o == nil || o.generation < g {
		if o != nil && newerWithdrawsOlder {
			o.withdraw()
		}
		o = &outgoing{generation: g}
		o.ctx, o.withdraw = context.WithCancel(b.ctx)
		b.out[about] = o
	}
	return o
}

// WithdrawCommands cancels every command that is queued or in flight. A deposed controller calls it, because it does
// not learn of the newer commands that would withdraw them.
func (b *Bus) WithdrawCommands() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range b.out {
		o.withdraw()
	}
	clear(b.out)
}
