package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"lockstep/actors/shell"
)

const (
	bufferBytes     = 32 << 10
	pingsPerTimeout = 5
	// lazyDelay lets a new high watermark share a write with the next batch, which saves the follower a wake-up.
	lazyDelay = 5 * time.Millisecond
)

// conn is an authenticated connection. Its reader runs all callbacks, so a sender may hold locks when it breaks one.
type conn struct {
	mesh   *Mesh
	peer   *peer
	remote hello
	stream net.Conn
	ctx    context.Context
	fail   context.CancelCauseFunc
	wake   chan struct{}

	mu       sync.Mutex
	queue    net.Buffers
	unsent   int  // bytes in the queue or being written
	largest  int  // payload so far; one batch may exceed QueueBytes without the peer being slow
	flushDue bool // a timer will send the lazy frames
	lastID   uint64
	inFlight map[uint64]responseFunc
}

type responseFunc func(body []byte, err error)

// run serves the connection until it breaks, and returns the reason. socket is the TCP connection below stream.
func (m *Mesh) run(p *peer, remote hello, socket, stream net.Conn) error {
	c := &conn{mesh: m, peer: p, remote: remote, stream: stream, wake: make(chan struct{}, 1), inFlight: map[uint64]responseFunc{}}
	c.ctx, c.fail = context.WithCancelCause(p.ctx)
	m.env.OnDone(c.ctx, func() { _ = socket.Close() })
	link := &p.links[remote.Lane]
	if old := link.conn.Load(); old != nil {
		old.fail(errors.New("the peer opened a new connection"))
	}
	m.env.Lock(&link.serving)
	defer link.serving.Unlock()
	link.conn.Store(c)
	m.tasks.Go(m.env, c.writeLoop)
	c.ping()

	// The first frame proves that the peer can send on this connection, so responses to what Up sends are not lost.
	reader := bufio.NewReaderSize(c, bufferBytes)
	var watchers []Watcher
	_, err := reader.Peek(1)
	if err == nil {
		m.mu.RLock()
		watchers = m.watchers[remote.Lane]
		m.mu.RUnlock()
		for _, w := range watchers {
			if w.Up != nil {
				w.Up(p.id)
			}
		}
		err = c.readLoop(reader)
	}
	c.fail(err)
	link.conn.Store(nil)
	c.failRequests()
	for _, w := range watchers {
		if w.Down != nil {
			w.Down(p.id)
		}
	}
	return fmt.Errorf("%s lane: %w", remote.Lane, context.Cause(c.ctx))
}

func (c *conn) ping() {
	if c.enqueue(frame{kind: kindPing}, nil) {
		c.mesh.env.AfterFunc(max(c.remote.IdleTimeout/pingsPerTimeout, time.Millisecond), c.ping)
	}
}

// Read renews the deadline for each read, so that a large frame on a slow link does not count as silence.
func (c *conn) Read(p []byte) (int, error) {
	timeout := c.mesh.config.IdleTimeout
	if dropSilentPeer {
		if err := c.stream.SetReadDeadline(c.mesh.env.Now().Add(timeout)); err != nil {
			return 0, err
		}
	}
	n, err := c.stream.Read(p)
	c.mesh.received.Add(int64(n))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("nothing received for %s", timeout)
	}
	return n, err
}

func (c *conn) readLoop(reader *bufio.Reader) error {
	for c.ctx.Err() == nil {
		f, err := c.nextFrame(reader)
		if err != nil {
			return err
		}
		if err := c.dispatch(f); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) dispatch(f frame) error {
	switch f.kind {
	case kindHello:
		return errors.New("unexpected second handshake")
	case kindPing:
	case kindMessage:
		if h := c.mesh.handler(f.name); h.kind != kindMessage {
			c.mesh.warn("dropped a message from a peer", c.peer.String(), fmt.Errorf("no handler for %q", f.name))
		} else if err := h.remote(c, f); err != nil {
			return fmt.Errorf("invalid %s message: %w", f.name, err)
		}
	case kindRequest:
		if h := c.mesh.handler(f.name); h.kind != kindRequest {
			c.enqueue(frame{kind: kindUnsupported, id: f.id, body: []byte("the node has no handler for it")}, nil)
		} else if err := h.remote(c, f); err != nil {
			c.enqueue(frame{kind: kindUnsupported, id: f.id, body: []byte(err.Error())}, nil)
		}
	case kindResponse:
		c.take(f.id)(f.body, nil)
	case kindError:
		c.take(f.id)(nil, RemoteError(f.body))
	case kindUnsupported:
		c.take(f.id)(nil, fmt.Errorf("%w: %s", ErrUnsupported, f.body))
	}
	return nil
}

// enqueue keeps references to the body and the payload. A full queue breaks the connection, because dropping one frame
// would hide the loss from both ends.
func (c *conn) enqueue(f frame, payload [][]byte) bool {
	payloadBytes := totalBytes(payload)
	header := f.header(payloadBytes)
	var end []byte
	if c.checksummed() {
		end = trailer(header, f.body, payload)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsent-c.largest > c.mesh.config.QueueBytes && f.kind != kindPing {
		c.fail(fmt.Errorf("slow peer: %d bytes are waiting to be sent", c.unsent))
	}
	if c.ctx.Err() != nil {
		return false
	}
	c.queue = append(append(c.queue, header, f.body), payload...)
	if end != nil {
		c.queue = append(c.queue, end)
	}
	c.unsent += len(header) + len(f.body) + payloadBytes + len(end)
	c.largest = max(c.largest, payloadBytes)
	if !f.lazy {
		shell.Signal(c.wake)
	} else if !c.flushDue {
		c.flushDue = true
		c.mesh.env.AfterFunc(lazyDelay, c.flush)
	}
	return true
}

func (c *conn) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.flushDue = false; len(c.queue) > 0 {
		shell.Signal(c.wake)
	}
}

// writeLoop sends together whatever was queued during the previous write.
func (c *conn) writeLoop() {
	write := gatherWriter(c.stream)
	var buffers net.Buffers
	for c.mesh.env.Wait(c.wake, c.ctx.Done()) == 0 {
		c.mu.Lock()
		buffers, c.queue = c.queue, buffers[:0]
		c.mu.Unlock()
		n, err := write(buffers)
		if err != nil {
			c.fail(err)
			return
		}
		c.mesh.sent.Add(n)
		c.mu.Lock()
		c.unsent -= int(n)
		c.mu.Unlock()
	}
}

// gatherWriter uses writev on a plain socket. TLS needs a buffer, or each slice would become a record and a system call.
func gatherWriter(stream net.Conn) func(net.Buffers) (int64, error) {
	if _, plain := stream.(*net.TCPConn); plain {
		return func(b net.Buffers) (int64, error) { return b.WriteTo(stream) }
	}
	w := bufio.NewWriterSize(stream, bufferBytes)
	return func(b net.Buffers) (int64, error) {
		n, _ := b.WriteTo(w) // Flush repeats the error
		return n, w.Flush()
	}
}

// congested reports whether the queue is half full.
func (c *conn) congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unsent > c.mesh.config.QueueBytes/2
}

func (c *conn) supports(level int) error {
	if c.remote.Level < level {
		return fmt.Errorf("%w: it needs feature level %d and the node has %d; upgrade the node", ErrUnsupported, level, c.remote.Level)
	}
	return nil
}

// expect assigns a request id. It returns false if the connection is broken.
func (c *conn) expect(reply responseFunc) (uint64, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return 0, false
	}
	c.lastID++
	c.inFlight[c.lastID] = reply
	return c.lastID, true
}

// take removes a request. The result does nothing if the caller has already given up.
func (c *conn) take(id uint64) responseFunc {
	c.mu.Lock()
	defer c.mu.Unlock()
	reply, ok := c.inFlight[id]
	if !ok {
		return func([]byte, error) {}
	}
	delete(c.inFlight, id)
	return reply
}

func (c *conn) failRequests() {
	c.mu.Lock()
	requests := c.inFlight
	c.inFlight, c.queue = nil, nil
	c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(requests)) {
		requests[id](nil, ErrConnectionLost)
	}
}
