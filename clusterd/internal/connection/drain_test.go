package connection

import (
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/testkit/testenv"
)

func TestDrainSendsOwedResponsesAndCloses(t *testing.T) {
	c, client := pipeline(t)
	close(c.used)
	owed := c.slot(7)
	go func() {
		c.server.Drain(time.Hour)
		c.server.Close()
	}()
	for c.MutedUntil().Before(time.Now()) && !isClosed(c.done) {
		runtime.Gosched()
	}
	owed.Reply(kmsg.NewPtrHeartbeatResponse())
	if got := readCorrelation(t, client); got != 7 {
		t.Errorf("correlation id %d", got)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the last response: %v", err)
	}
}

type emptyResponder struct{ idleHandler }

func (emptyResponder) Supports(int16, int16) bool           { return true }
func (emptyResponder) Handle(r *Request, body kmsg.Request) { r.Reply(body.ResponseKind()) }

func TestDrainClosesTheListenerAndServesAFirstRequest(t *testing.T) {
	s := testServer()
	s.Received, s.Limits.Frame, s.Limits.SmallFrame = func(int16) {}, 1<<10, 1<<10
	defer s.Close()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	l := &Listener{Counts: &AuthCounts{}, NewHandler: func(*Conn) Handler { return emptyResponder{} }}
	go func() {
		for s.accepting.Load() == 0 {
			runtime.Gosched()
		}
		s.Drain(time.Hour)
	}()
	testenv.Must(t, s.Serve(port, l))

	socket, client := net.Pipe()
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	c := newConn(s, socket, l)
	c.accepted = time.Now().Add(time.Hour) // stays new on a slow machine
	s.start(c)
	for _, req := range []kmsg.Request{kmsg.NewPtrApiVersionsRequest(), kmsg.NewPtrInitProducerIDRequest()} {
		if _, err := client.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 7)); err != nil {
			t.Fatal(err)
		}
		readCorrelation(t, client)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the first response: %v", err)
	}
}
