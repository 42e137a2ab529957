package descriptors

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"lockstep/testkit/testenv"
)

// connect offers the pool a loopback connection. It returns the server's end, or nil if it was refused.
func connect(t *testing.T, p *Pool, speaks bool) *conn {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	client, err := net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	server, err := l.AcceptTCP()
	testenv.Must(t, errors.Join(err, l.Close()))
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	c := p.admit(server)
	if c != nil && speaks {
		_, err = client.Write([]byte{0})
		testenv.Must(t, err)
		_, err = c.Read([]byte{0})
		testenv.Must(t, err)
	}
	return c
}

func closed(c *conn) bool { return c.SetDeadline(time.Time{}) != nil }

func TestFullPoolReplacesOnlySilentConnections(t *testing.T) {
	p := &Pool{capacity: 2, log: slog.New(slog.DiscardHandler)}
	active, silent := connect(t, p, true), connect(t, p, false)
	silent.since = time.Now().Add(time.Hour)
	if connect(t, p, true) != nil {
		t.Error("a connection was replaced within its grace period")
	}
	active.since, silent.since = time.Time{}, time.Time{}
	if connect(t, p, true) == nil || !closed(silent) {
		t.Error("the silent connection was not replaced")
	}
	if connect(t, p, true) != nil || closed(active) {
		t.Error("an active connection was replaced")
	}
	_, _ = silent.Close(), active.Close()
	if s := p.Stats(); s.Open != 1 || s.Dropped != 3 {
		t.Errorf("stats: %+v", s)
	}
}

func TestHTTPPoolAlwaysAdmits(t *testing.T) {
	for _, speaks := range []bool{false, true} {
		p := &Pool{capacity: 1, preferNew: true, log: slog.New(slog.DiscardHandler)}
		if old := connect(t, p, speaks); connect(t, p, true) == nil || !closed(old) {
			t.Errorf("speaks=%v: the old connection was not replaced", speaks)
		}
	}
}

func TestShrinkingClosesSilentThenNewestConnections(t *testing.T) {
	p := &Pool{capacity: 4, log: slog.New(slog.DiscardHandler)}
	conns := []*conn{connect(t, p, false), connect(t, p, true), connect(t, p, true), connect(t, p, true)}
	p.resize(1, 1)
	for i, want := range []bool{true, false, false, true} {
		if closed(conns[i]) != want {
			t.Errorf("connection %d: closed=%v", i, !want)
		}
	}
}
