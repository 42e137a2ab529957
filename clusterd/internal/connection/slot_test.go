package connection

import (
	"encoding/binary"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/testkit/testenv"
)

// idleHandler gets no requests, because the tests queue their own.
type idleHandler struct{ Handler }

func (idleHandler) BeforeWrite(*Request, kmsg.Response, time.Duration) {}
func (idleHandler) Close()                                             {}

func testServer() *Server {
	return NewServer(Config{Log: slog.Default(), Memory: new(NewMemory(512 << 20)), Open: new(atomic.Int64), Responded: func(int16, time.Duration) {},
		Limits: Limits{Requests: 64, ConnBytes: 64 << 20, Idle: -1, Stall: time.Minute}})
}

func pipeline(t *testing.T) (*Conn, net.Conn) {
	socket, client := net.Pipe()
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	c := newConn(testServer(), socket, &Listener{Counts: &AuthCounts{}, NewHandler: func(*Conn) Handler { return idleHandler{} }})
	c.server.start(c)
	t.Cleanup(c.server.Close)
	return c, client
}

func (c *Conn) slot(correlation int32) *Request {
	r := c.newRequest(0)
	r.correlation = correlation
	c.inFlight.Add(1)
	c.queue <- r
	return r
}

func readCorrelation(t *testing.T, client net.Conn) int32 {
	t.Helper()
	frame, err := readUntrusted(client, 1<<10)
	testenv.Must(t, err)
	return int32(binary.BigEndian.Uint32(frame))
}

// TestRepliesLeaveInRequestOrder however the slots are completed.
func TestRepliesLeaveInRequestOrder(t *testing.T) {
	c, client := pipeline(t)
	var slots []*Request
	for i := range int32(20) {
		slots = append(slots, c.slot(i))
	}
	for i, slot := range slices.Backward(slots) {
		if i%5 == 3 {
			slot.Silent() // acks=0: no answer, and no place taken (compat-P09)
			continue
		}
		slot.Reply(kmsg.NewPtrHeartbeatResponse())
	}
	for i := range int32(20) {
		if i%5 == 3 {
			continue
		}
		if got := readCorrelation(t, client); got != i {
			t.Fatalf("answer %d came in the place of %d", got, i)
		}
	}
}

// TestATurnMayFindNothingYet: a render function that is not done runs again when told to look.
func TestATurnMayFindNothingYet(t *testing.T) {
	c, client := pipeline(t)
	p := c.slot(1)
	looks := make(chan int, 10)
	n := 0
	p.Turn(func() (kmsg.Response, bool) {
		n++
		looks <- n
		return kmsg.NewPtrHeartbeatResponse(), n == 3
	})
	for i := 1; i <= 3; i++ {
		if got := <-looks; got != i {
			t.Fatalf("look %d came as %d", i, got)
		}
		p.Look()
	}
	if got := readCorrelation(t, client); got != 1 {
		t.Fatalf("answer %d", got)
	}
}

// TestHangUpAnswersWhatCameBefore: the connection ends at the failed request, not before it.
func TestHangUpAnswersWhatCameBefore(t *testing.T) {
	c, client := pipeline(t)
	first, second, third := c.slot(1), c.slot(2), c.slot(3)
	third.Reply(kmsg.NewPtrHeartbeatResponse())
	second.HangUp()
	first.Reply(kmsg.NewPtrHeartbeatResponse())
	if got := readCorrelation(t, client); got != 1 {
		t.Fatalf("answer %d", got)
	}
	if n, err := client.Read(make([]byte, 1)); err == nil {
		t.Fatalf("%d bytes after the hang-up", n)
	}
}

// TestACloseUndoesEverySlot that was not answered, exactly once, wherever it stands.
func TestACloseUndoesEverySlot(t *testing.T) {
	c, client := pipeline(t)
	undone := make(chan int32, 10)
	for i := range int32(5) {
		p := c.slot(i)
		p.OnClose(func() { undone <- i })
		if i == 0 {
			p.Reply(kmsg.NewPtrHeartbeatResponse())
		}
	}
	readCorrelation(t, client)
	_ = client.Close()
	c.server.Close()
	close(undone)
	seen := map[int32]int{}
	for i := range undone {
		seen[i]++
	}
	if len(seen) != 4 || seen[0] != 0 {
		t.Errorf("undone %v, want 1 to 4 once each", seen)
	}
	if n := c.inFlight.Load(); n != 0 {
		t.Errorf("%d requests are still counted", n)
	}
}

// TestMemoryStopsAndResumes: what does not fit waits, what is too large alone is let in alone.
func TestMemoryStopsAndResumes(t *testing.T) {
	m := NewMemory(100)
	never := make(chan struct{})
	if !m.Take(250, never) {
		t.Fatal("a request above the limit must be let in when nothing else is held")
	}
	took := make(chan bool)
	go func() { took <- m.Take(60, never) }()
	select {
	case <-took:
		t.Fatal("60 bytes were let in beside 250 of 100")
	case <-time.After(20 * time.Millisecond):
	}
	m.Force(10) // what frees others never waits
	m.Give(250)
	if !<-took || m.Held() != 70 {
		t.Fatalf("held %d, want 70", m.Held())
	}
	stop := make(chan struct{})
	go func() { took <- m.Take(60, stop) }()
	close(stop)
	if <-took {
		t.Fatal("taken after stop")
	}
}
