package descriptors

import (
	"cmp"
	"container/list"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// silenceGrace is how long a new connection may send nothing before another may take its place.
	silenceGrace = time.Second
	warnInterval = 10 * time.Second
)

// Pool bounds the connections of several listeners together.
type Pool struct {
	name      string
	log       *slog.Logger
	preferNew bool // when full, close an old connection even if it is in use

	mu       sync.Mutex
	capacity int
	silent   list.List // of *conn that have sent nothing, oldest first
	active   list.List // of the other *conn, oldest first
	accepted int64
	dropped  int64
	warnedAt time.Time
}

// Stats describes a pool at one instant.
type Stats struct {
	Name           string
	Open, Capacity int
	Dropped        int64 // connections refused or closed for lack of descriptors
	accepted       int64
}

// Stats returns the current numbers.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Stats{Name: p.name, Open: p.open(), Capacity: p.capacity, Dropped: p.dropped, accepted: p.accepted}
}

// Limit returns a listener whose connections count against the pool. l must be a TCP listener.
func (p *Pool) Limit(l net.Listener) net.Listener { return listener{l.(*net.TCPListener), p} }

func (p *Pool) open() int { return p.silent.Len() + p.active.Len() }

// admit returns nil if it refused and closed the connection.
func (p *Pool) admit(tcp *net.TCPConn) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &conn{TCPConn: tcp, pool: p, since: time.Now()}
	if p.open() >= p.capacity {
		switch oldest := p.silent.Front(); {
		case oldest != nil && time.Since(oldest.Value.(*conn).since) >= silenceGrace:
			p.drop(oldest.Value.(*conn))
		case p.preferNew && p.silent.Len() > p.active.Len():
			p.drop(oldest.Value.(*conn))
		case p.preferNew:
			p.drop(p.active.Front().Value.(*conn))
		default:
			p.drop(c)
			return nil
		}
	}
	p.accepted++
	c.element = p.silent.PushBack(c)
	return c
}

// resize sets the capacity. Connections more than slack above it are closed: silent ones first, then the newest.
func (p *Pool) resize(capacity, slack int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.capacity = capacity
	for p.open() > capacity+slack {
		p.drop(cmp.Or(p.silent.Front(), p.active.Back()).Value.(*conn))
	}
}

func (p *Pool) drop(c *conn) {
	p.remove(c)
	_ = c.TCPConn.Close() // its owner may have closed it already
	p.dropped++
	if time.Since(p.warnedAt) >= warnInterval {
		p.warnedAt = time.Now()
		p.log.Warn("connection dropped: the file descriptor budget is used up; raise ulimit -n or close idle clients",
			"protocol", p.name, "client", c.RemoteAddr().String(), "capacity", p.capacity, "dropped", p.dropped)
	}
}

// remove reports whether c was still in the pool.
func (p *Pool) remove(c *conn) bool {
	if c.element == nil {
		return false
	}
	p.silent.Remove(c.element) // a list ignores the elements of another
	p.active.Remove(c.element)
	c.element = nil
	return true
}

type listener struct {
	*net.TCPListener
	pool *Pool
}

func (l listener) Accept() (net.Conn, error) {
	for {
		tcp, err := l.AcceptTCP()
		if err != nil {
			return nil, err
		}
		if c := l.pool.admit(tcp); c != nil {
			return c, nil
		}
	}
}

// conn embeds the concrete type to keep vectored writes and half-close.
type conn struct {
	*net.TCPConn
	pool    *Pool
	since   time.Time
	heard   atomic.Bool
	element *list.Element // guarded by pool.mu
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	if n > 0 && !c.heard.Swap(true) {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		if c.pool.remove(c) {
			c.element = c.pool.active.PushBack(c)
		}
	}
	return n, err
}

func (c *conn) Close() error {
	err := c.TCPConn.Close()
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.pool.remove(c)
	return err
}
