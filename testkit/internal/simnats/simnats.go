// Package simnats stands in for NATS in a simulation. Each site has an embedded server, which runs while the site itself
// is connected to it. Nothing is locked, because a simulation runs one task at a time.
package simnats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"lockstep/actors/bus"
	"lockstep/actors/shell"
)

const (
	scheme        = "nats://"
	reconnectWait = 200 * time.Millisecond
)

var errDisconnected = errors.New("simulated NATS connection lost")

// Network holds the connections of all sites.
type Network struct {
	// Send runs deliver as a task of the site to. It may drop, delay, repeat and reorder deliveries.
	Send  func(from, to string, deliver func())
	conns []*conn
}

// URL is the address of a site's server, for bus.Options.URL.
func URL(site string) string { return scheme + site }

// Transport is the bus.Options.Transport of one process of a site.
func (n *Network) Transport(site string, env shell.Env) bus.Transport { return process{n, site, env} }

// Disconnect breaks the connections between a site and all others. They reconnect by themselves.
func (n *Network) Disconnect(site string) {
	for _, c := range n.conns {
		if c.site != c.server && (c.site == site || c.server == site) {
			c.up = false
			shell.Signal(c.changed)
		}
	}
}

// Kill ends the server and the connections of a site whose process has died.
func (n *Network) Kill(site string) {
	for _, c := range slices.Clone(n.conns) {
		if c.site == site {
			c.Close()
		}
	}
}

type process struct {
	network *Network
	site    string
	env     shell.Env
}

type conn struct {
	process
	options       bus.ConnOptions
	server        string
	up, closed    bool
	changed       chan struct{}
	subscriptions []subscription
}

type subscription struct {
	subject string
	handle  func(bus.Message)
}

func (p process) Connect(o bus.ConnOptions) (bus.Conn, error) {
	c := &conn{process: p, options: o, server: strings.TrimPrefix(o.URL, scheme), changed: make(chan struct{}, 1)}
	c.up = c.server == c.site
	p.network.conns = append(p.network.conns, c)
	p.env.Go(c.stayConnected)
	return c, nil
}

func (c *conn) stayConnected() {
	for !c.closed {
		if !c.up {
			c.network.Send(c.site, c.server, func() { c.network.Send(c.server, c.site, c.accept) })
			c.env.WaitFor(reconnectWait, c.changed)
			continue
		}
		c.options.Up()
		for c.up {
			c.env.Wait(c.changed)
		}
		c.options.Down(errDisconnected)
	}
}

func (c *conn) accept() {
	if !c.closed && slices.ContainsFunc(c.network.conns, func(own *conn) bool { return own.site == c.server && own.server == c.server }) {
		c.up = true
		shell.Signal(c.changed)
	}
}

func (c *conn) Publish(subject string, payload []byte) error {
	return c.publish(bus.Message{Subject: subject, Data: payload})
}

func (c *conn) publish(m bus.Message) error {
	if !c.up {
		return errDisconnected
	}
	for _, to := range c.network.conns {
		for _, sub := range to.subscriptions {
			if to.server == c.server && to.up && matches(sub.subject, m.Subject) {
				c.network.Send(c.site, to.site, func() {
					if to.up {
						sub.handle(m)
					}
				})
			}
		}
	}
	return nil
}

func matches(pattern, subject string) bool {
	return slices.EqualFunc(strings.Split(pattern, "."), strings.Split(subject, "."), func(want, got string) bool { return want == "*" || want == got })
}

func (c *conn) Subscribe(subject string, handle func(bus.Message)) error {
	c.subscriptions = append(c.subscriptions, subscription{subject, handle})
	return nil
}

func (c *conn) Request(ctx context.Context, subject string, payload []byte) ([]byte, error) {
	inbox, replies := cmp.Or(c.options.InboxPrefix, "_INBOX")+"."+c.env.RandomText(), make(chan []byte, 1)
	c.subscriptions = append(c.subscriptions, subscription{inbox, func(m bus.Message) {
		if len(replies) == 0 {
			replies <- m.Data
		}
	}})
	defer func() {
		c.subscriptions = slices.DeleteFunc(c.subscriptions, func(s subscription) bool { return s.subject == inbox })
	}()
	if err := c.publish(bus.Message{Subject: subject, Reply: inbox, Data: payload}); err != nil {
		return nil, err
	}
	if reply, ok := shell.Recv(c.env, replies, ctx.Done()); ok {
		return reply, nil
	}
	return nil, ctx.Err()
}

func (c *conn) Close() {
	if !c.closed && c.server == c.site {
		c.network.Disconnect(c.site)
	}
	c.up, c.closed = false, true
	c.network.conns = slices.DeleteFunc(c.network.conns, func(other *conn) bool { return other == c })
	shell.Signal(c.changed)
}
