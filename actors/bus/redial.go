package bus

import (
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const redialWait = time.Second

// connect creates the link's connection and restores its subscriptions.
func (l *link) connect() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended.Load() {
		return nil
	}
	nc, err := nats.Connect(l.url, l.options...)
	if _, malformed := errors.AsType[*url.Error](err); malformed {
		return errors.New("invalid NATS URL") // the parser's error quotes the password
	}
	if err != nil {
		return err
	}
	l.conn.Store(nc)
	for subject, handle := range l.handlers {
		if l.subscribe(subject, handle) != nil {
			nc.Close() // its closed handler tries again
			break
		}
	}
	return nil
}

// redial replaces a closed connection. Even with unlimited reconnects, the client closes for good when the server sends
// an error that it does not know.
func (l *link) redial() {
	if l.ended.Load() {
		return
	}
	time.AfterFunc(redialWait, func() {
		if err := l.connect(); err != nil {
			l.lastErr.Store(&err)
			l.redial()
		}
	})
}

// resubscribe reconnects after the server has refused a subscription, because only a new connection tries it again. If
// the refusal persists it waits a minute, so that the permitted subscriptions stay usable.
func (l *link) resubscribe(nc *nats.Conn) {
	if l.resubscribed.allow() {
		nc.Close()
	} else {
		time.AfterFunc(time.Minute, nc.Close)
	}
}

// subscribe requires l.mu.
func (l *link) subscribe(subject string, handle func(*nats.Msg)) error {
	sub, err := l.conn.Load().Subscribe(subject, func(m *nats.Msg) {
		l.count.received.Add(1)
		handle(m)
	})
	if err == nil {
		err = sub.SetPendingLimits(pendingMessages, pendingBytes)
	}
	// A closed connection is redialled, with all of l.handlers.
	if err != nil && !l.conn.Load().IsClosed() {
		return fmt.Errorf("subscribe %s: %w", subject, err)
	}
	return nil
}

// outage is why the link has no connection.
func (l *link) outage() error {
	if err := l.lastErr.Load(); err != nil {
		return *err
	}
	return errConnecting
}

// throttle allows one event per minute.
type throttle struct{ next atomic.Int64 }

func (t *throttle) allow() bool {
	now, next := time.Now().Unix(), t.next.Load()
	return now >= next && t.next.CompareAndSwap(next, now+60)
}
