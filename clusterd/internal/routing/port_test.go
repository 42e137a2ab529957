package routing

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/admin"
)

type countingServer struct{ disconnects int }

func (*countingServer) Serve(l net.Listener) { _, _ = l.Accept() }
func (s *countingServer) Disconnect()        { s.disconnects++ }

func TestPortFollowsTheSite(t *testing.T) {
	s, server := newSite().gated(dr, ordersID), &countingServer{}
	busy := errors.New("address already in use")
	p := &Port{Log: slog.New(slog.DiscardHandler), Board: &Board{}, Broker: 1, Listen: func() (net.Listener, error) {
		if busy != nil {
			return nil, busy
		}
		return net.Listen("tcp", "127.0.0.1:0")
	}}
	after := func(c image.Contact) admin.ServicePort {
		p.follow(judge("dr", s.contact(c).img, s.ledger), server)
		return p.Board.Report(core.Now{}).Ports[0]
	}
	if got := after(image.ContactUnknown); got.Open || got.Failed {
		t.Errorf("at the start: %+v", got)
	}
	if got := after(image.InContact); got.Open || !got.Failed || got.Reason != busy.Error() {
		t.Errorf("with the port in use: %+v", got)
	}
	busy = nil
	opened := after(image.InContact)
	if !opened.Open || opened.Failed {
		t.Errorf("with the port free: %+v", opened)
	}
	if got := after(image.ContactUnknown); got != opened || server.disconnects > 0 {
		t.Errorf("under a new controller: %+v after %d disconnects", got, server.disconnects)
	}
	if got := after(image.Isolated); got.Open || server.disconnects == 0 {
		t.Errorf("isolated: %+v after %d disconnects", got, server.disconnects)
	}
}

func TestRefusalsCountRequestsAndExpire(t *testing.T) {
	var b Board
	at := func(d time.Duration) core.Now { return core.Now{Mono: int64(d)} }
	for _, d := range []time.Duration{time.Second, time.Second, 2 * time.Second} {
		b.NoteRefusal(ordersID, "app", "10.0.0.1", at(d))
	}
	report := b.Report(at(3 * time.Second))
	report.Add(b.Report(at(3 * time.Second)))
	if got, want := report.Refusals[ordersID], (Refusals{4, "app", "10.0.0.1"}); got != want {
		t.Errorf("two nodes report %+v, want %+v", got, want)
	}
	b.NoteRefusal(ordersID, "app", "10.0.0.1", at(time.Minute))
	if got := b.Report(at(time.Minute)).Refusals[ordersID].Requests; got != 1 {
		t.Errorf("%d requests after a pause, want 1", got)
	}
	if got := b.Report(at(time.Hour)).Refusals; len(got) > 0 {
		t.Errorf("an hour later: %+v", got)
	}
}
