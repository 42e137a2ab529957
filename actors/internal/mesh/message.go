package mesh

import (
	"fmt"
	"math"

	"lockstep/actors/core"
	"lockstep/actors/internal/codec"
)

// Message declares a one-way message of type T, which package codec must be able to carry.
type Message[T any] struct {
	Name  string // unique in the mesh, and the same in every release
	Lane  Lane
	Level int // the feature level that a receiver needs
}

// Handle sets the receiver. It panics if the codec would drop a part of T.
func (d Message[T]) Handle(m *Mesh, handle func(from core.ReplicaID, message T)) {
	codec.MustCarry[T]()
	m.register(d.Name, handler{kind: kindMessage, local: handle, remote: func(c *conn, f frame) error {
		message, err := codec.Decode[T](f.body)
		if err == nil {
			handle(c.peer.id, message)
		}
		return err
	}})
}

// Send queues a message without blocking and reports whether it did. A message to the local node is handled before
// Send returns, without a copy.
func (d Message[T]) Send(m *Mesh, to core.ReplicaID, message T) bool {
	if to != m.config.Node {
		return d.send(m, to, message, nil)
	}
	handle, ok := m.handler(d.Name).local.(func(core.ReplicaID, T))
	if ok {
		handle(to, message)
	}
	return ok
}

func (d Message[T]) send(m *Mesh, to core.ReplicaID, message T, payload [][]byte) bool {
	c := m.conn(to, d.Lane)
	if c == nil {
		return false
	}
	if err := c.supports(d.Level); err != nil {
		m.warn("cannot send "+d.Name, c.peer.String(), err)
		return false
	}
	body, err := encode(message, payload)
	if err != nil {
		c.fail(fmt.Errorf("cannot encode %s: %w", d.Name, err)) // both ends must learn of the gap
		return false
	}
	return c.enqueue(frame{kind: kindMessage, name: d.Name, body: body}, payload)
}

// handler receives the messages or requests of one name.
type handler struct {
	kind   kind
	local  any // the typed function, for senders on this node
	remote func(*conn, frame) error
}

func (m *Mesh) register(name string, h handler) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, taken := m.handlers[name]; taken || len(name) > math.MaxUint8 {
		panic(fmt.Sprintf("mesh: the name %q is taken or too long", name))
	}
	m.handlers[name] = h
}

func (m *Mesh) handler(name string) handler {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.handlers[name]
}
