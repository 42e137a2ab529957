package control

import (
	"sync"

	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
)

const maxEpochBatch = 1024

// epochBatcher sends the raises that arrive while the controller commits one batch as the next batch. Starting a mirror
// and failing it over both raise the epoch of every partition.
type epochBatcher struct {
	mu       sync.Mutex
	inFlight bool
	queued   []controller.MinEpoch
	replies  []func(controller.EpochRaised, *shell.Failed)
}

func (b *epochBatcher) raise(to shell.Target[controller.Command], want controller.MinEpoch, reply func(controller.EpochRaised, *shell.Failed)) {
	b.mu.Lock()
	b.queued, b.replies = append(b.queued, want), append(b.replies, reply)
	idle := !b.inFlight
	b.inFlight = true
	b.mu.Unlock()
	if idle {
		b.sendNext(to)
	}
}

func (b *epochBatcher) sendNext(to shell.Target[controller.Command]) {
	b.mu.Lock()
	n := min(len(b.queued), maxEpochBatch)
	if n == 0 {
		b.inFlight, b.queued, b.replies = false, nil, nil
		b.mu.Unlock()
		return
	}
	batch, replies := b.queued[:n], b.replies[:n]
	b.queued, b.replies = b.queued[n:], b.replies[n:]
	b.mu.Unlock()
	shell.Ask(to, controller.RaiseEpochs{Partitions: batch}, func(a controller.EpochsRaised, failed *shell.Failed) {
		defer b.sendNext(to)
		if failed != nil {
			a.Results = make([]controller.EpochRaised, n)
		}
		for i, reply := range replies {
			reply(a.Results[i], failed)
		}
	})
}
