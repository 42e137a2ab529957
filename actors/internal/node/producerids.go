package node

import (
	"sync"

	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
)

const producerIDBlock = 1000

// producerIDs is the rest of a broker's block of ids.
type producerIDs struct {
	mu        sync.Mutex
	next, end int64
	waiting   []func(failed *shell.Failed) // for the request in flight
}

// ProducerID draws one producer id. reply gets -1 and a text if the controller is unavailable; the client may retry.
func (n *Node) ProducerID(reply func(id int64, text string)) {
	p := &n.producerIDs
	p.mu.Lock()
	if id := p.next; id < p.end {
		p.next++
		p.mu.Unlock()
		reply(id, "")
		return
	}
	p.mu.Unlock()
	n.RefillProducerIDs(func(failed *shell.Failed) {
		if failed != nil {
			reply(-1, failed.Text)
			return
		}
		n.ProducerID(reply)
	})
}

// RefillProducerIDs requests the next block, unless a request is in flight.
func (n *Node) RefillProducerIDs(done func(*shell.Failed)) {
	p := &n.producerIDs
	p.mu.Lock()
	inFlight := len(p.waiting) > 0
	p.waiting = append(p.waiting, done)
	p.mu.Unlock()
	if inFlight {
		return
	}
	shell.Ask(n.controller, controller.AllocateProducerIDs{Count: producerIDBlock}, func(block controller.ProducerIDs, failed *shell.Failed) {
		p.mu.Lock()
		waiting := p.waiting
		p.next, p.end, p.waiting = block.First, block.First+block.Count, nil
		p.mu.Unlock()
		for _, done := range waiting {
			done(failed)
		}
	})
}
