package sim

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"lockstep/testkit/internal/simnats"
)

const firstClientPort = 1024

// network carries TCP connections and NATS messages. It opens no real socket.
type network struct {
	world     *world
	local     *link   // within a site
	links     []*link // from each destination to the source
	listeners map[string]*listener
	conns     []*conn
	nats      simnats.Network
}

// link is the path between two sites.
type link struct {
	world    *world
	from     *site // the destination
	random   *rand.Rand
	rtt      int64
	hole     [2]int64 // until when nothing reaches the source (0) or the destination (1); TCP retransmits afterwards
	cutUntil int64    // until when connections are refused
	natsDown int64
	// Probabilities for each NATS message.
	loss, twice, late float64
}

func newNetwork(w *world) *network {
	n := &network{world: w, listeners: map[string]*listener{}, local: &link{world: w, rtt: 200 * us, random: stream(w.seed, "net")}}
	n.nats.Send = n.datagram
	return n
}

func (n *network) link(a, b *site) *link {
	if a == nil || b == nil || a == b {
		return n.local
	}
	if a.index+b.index == 3 && n.world.ops != nil { // the third site has a link to each of the others
		return n.links[2]
	}
	return n.links[max(a.index, b.index)-1]
}

func (l *link) delay() int64 {
	d := l.rtt / 2
	d += within(l.random, 0, d/4+20*us)
	if l.random.IntN(100) == 0 {
		d += within(l.random, 0, 3*d+5*ms) // a retransmission
	}
	return d
}

// blind reports whether a handshake gets nowhere.
func (l *link) blind() bool { return max(l.hole[0], l.hole[1]) > l.world.now }

func (l *link) swallows(sender *site) bool {
	if sender == l.from {
		return l.hole[0] > l.world.now
	}
	return l.hole[1] > l.world.now
}

// cut resets every connection of the link and refuses new ones for a while.
func (l *link) cut(until int64) {
	l.cutUntil = max(l.cutUntil, until)
	l.natsDown = max(l.natsDown, until+within(l.random, 0, 2*sec))
	n := l.world.net
	for _, m := range l.from.machines {
		n.nats.Disconnect(m.name)
	}
	for _, c := range n.conns {
		if c.link == l {
			l.world.after(l.delay(), func() { c.fail(syscall.ECONNRESET) })
		}
	}
}

// processDied closes the sockets of a process, as its kernel would.
func (n *network) processDied(p *process) {
	n.nats.Kill(p.machine.name)
	for _, c := range slices.Clone(n.conns) {
		if c.host == p.host {
			_ = c.Close()
		}
	}
}

const latestDatagram = 10 * sec

// datagram carries one NATS message, which may be lost, repeated or late.
func (n *network) datagram(from, to string, deliver func()) {
	w := n.world
	sender, receiver := w.machineNamed(from), w.machineNamed(to)
	l, p := n.link(sender.site, receiver.site), receiver.alive()
	if p == nil || l.natsDown > w.now || l.swallows(sender.site) || !sender.reaches(receiver) {
		return
	}
	copies := 1
	if chance(l.random, l.twice) {
		copies = 2
	}
	for range copies {
		d := l.delay()
		if chance(l.random, l.late) {
			d += within(l.random, 0, latestDatagram)
		}
		if !chance(l.random, l.loss) {
			p.after(d, func() { p.run(deliver) })
		}
	}
}

type listener struct {
	host    *host
	address *net.TCPAddr
	backlog []*conn
	closed  bool
}

func (h *host) listen(address string) (net.Listener, error) {
	l := &listener{host: h, address: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))}
	h.world.net.listeners[address] = l
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	l.host.Await(func() bool { return l.closed || len(l.backlog) > 0 })
	if l.closed {
		return nil, net.ErrClosed
	}
	return pop(&l.backlog), nil
}

func (l *listener) Close() error {
	l.closed = true
	for _, c := range l.backlog {
		_ = c.Close()
	}
	return nil
}

func (h *host) Dial(ctx context.Context, address string) (net.Conn, error) {
	n := h.world.net
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	if n.listeners[address] == nil {
		return nil, refused
	}
	to := n.listeners[address].host.machine
	path := n.link(h.site, to.site)
	h.env.WaitFor(time.Duration(path.delay()+path.delay()), ctx.Done())
	for ctx.Err() == nil && (to.site.gone || path.blind() || !h.machine.reaches(to) || !to.reaches(h.machine)) {
		h.env.WaitFor(time.Second, ctx.Done())
	}
	l := n.listeners[address]
	switch {
	case ctx.Err() != nil:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	case l.closed || l.host.dead || path.cutUntil > h.world.now:
		return nil, refused
	}
	client := &conn{host: h, link: path, address: &net.TCPAddr{IP: l.address.IP, Port: firstClientPort + h.random.IntN(60000)}}
	client.peer = &conn{host: l.host, link: path, address: l.address, peer: client}
	n.conns, l.backlog = append(n.conns, client, client.peer), append(l.backlog, client.peer)
	l.host.poll()
	return client, nil
}

// conn is one end of a TCP connection with unbounded buffers.
type conn struct {
	host      *host
	link      *link
	peer      *conn
	address   *net.TCPAddr
	inFlight  []segment
	received  []byte
	err       error // what Read returns after the received bytes
	streaming bool
	reader    *task
	deadline  time.Time
	timeout   *timer
	abort     bool // Close discards what a black hole holds back
}

type segment struct {
	arrival int64
	data    []byte // nil ends the stream
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		switch {
		case !c.deadline.IsZero() && !c.host.Now().Before(c.deadline):
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
		case len(c.received) > 0:
			n := copy(p, c.received)
			c.received = c.received[n:]
			return n, nil
		case c.err != nil:
			return 0, c.err
		}
		c.reader = c.host.world.running
		c.host.world.suspend()
	}
}

func (c *conn) wakeReader() {
	if t := c.reader; t != nil {
		c.reader = nil
		c.host.after(c.host.world.stepDelay(), func() { c.host.resume(t) })
	}
}

func (c *conn) Write(p []byte) (int, error) {
	if c.err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
	}
	if c.link.from != nil && c.peer.address.Port < firstPeerPort && !c.streaming && opensStream(p) {
		c.streaming = true
		c.host.world.cover(coverStream)
	}
	c.send(append([]byte{}, p...))
	return len(p), nil
}

func (c *conn) send(data []byte) {
	w, delay := c.host.world, c.link.delay()
	w.mix(uint64(len(data)))
	if c.inFlight = append(c.inFlight, segment{w.now + delay, data}); len(c.inFlight) == 1 {
		w.after(delay, c.arrive)
	}
}

func (c *conn) blocked() bool {
	return c.link.swallows(c.host.site) || !c.host.machine.reaches(c.peer.host.machine)
}

func (c *conn) arrive() {
	w := c.host.world
	if c.blocked() {
		w.after(200*ms, c.arrive)
		return
	}
	if data := pop(&c.inFlight).data; data == nil {
		c.peer.fail(io.EOF)
	} else if c.peer.err == nil {
		c.peer.received = append(c.peer.received, data...)
		c.peer.wakeReader()
	}
	if len(c.inFlight) > 0 {
		w.after(c.inFlight[0].arrival-w.now, c.arrive)
	}
}

func (c *conn) fail(err error) {
	if c.err == nil {
		c.err = err
		c.wakeReader()
	}
}

func (c *conn) Close() error {
	n := c.host.world.net
	if i := slices.Index(n.conns, c); i >= 0 {
		n.conns, c.received = slices.Delete(n.conns, i, i+1), nil
		c.fail(net.ErrClosed)
		if c.abort && len(c.inFlight) > 0 && c.blocked() {
			c.inFlight[0].data = nil
		}
		c.send(nil)
	}
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	if c.timeout == nil {
		c.timeout = &timer{host: c.host, f: c.wakeReader}
	}
	if c.deadline = t; !t.IsZero() {
		c.timeout.Reset(t.Sub(c.host.Now()))
	}
	return nil
}

func (c *conn) SetLinger(seconds int) error {
	c.abort = seconds == 0
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.address }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.address }
