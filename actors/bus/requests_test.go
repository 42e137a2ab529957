package bus

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

func registerRequest(mirror string) *messages.ControlRequest {
	r := &messages.RegisterMirrorSyncTopicRequest{ClusterId: "dst", MirrorName: mirror, Topics: make([]messages.RegisterMirrorSyncTopicRequestTopicState, 1)}
	return &messages.ControlRequest{SourceCluster: "src", ApiKey: r.Key(), Body: r.AppendTo(nil)}
}

func linkedPair(t *testing.T) (*securedPair, *link) {
	t.Parallel()
	p := newSecuredPair(t, Options{Listen: "127.0.0.1:0"}, nil)
	eventually.True(t, "the link", func() bool { return p.dst.Connected("dr") })
	return p, p.dst.outlet("dr").awaitLink(t.Context())
}

func TestSignedCommandsRunAsTheHolderOfTheGrant(t *testing.T) {
	p, _ := linkedPair(t)
	want := func(what string, overKafka int, config map[string]string) {
		t.Helper()
		p.change(func() { p.told = nil })
		cmd := register(0)
		cmd.Config = config
		p.dst.Register(cmd)
		p.awaitRegistered()
		p.change(func() {
			if !slices.Equal(p.senders, []Peer{rightPeer}) || len(p.kafka) != overKafka {
				t.Errorf("%s: run as %v, and %d over the Kafka port", what, p.senders, len(p.kafka))
			}
		})
	}
	want("first", 0, nil)
	want("with another login than the link's", 1, map[string]string{"sasl.username": "other"})
	p.revoked.Store(true)
	want("after the ACLs were revoked", 2, nil)
}

func TestCommandLeavesANodeWithoutController(t *testing.T) {
	w := newWorld(t)
	_, dst := w.pair(time.Hour)
	honest := w.handle
	var overNATS atomic.Bool // the first attempt
	w.change(func() {
		w.handle = func(req kmsg.Request) kmsg.Response {
			resp := honest(req).(*messages.RegisterMirrorSyncTopicResponse)
			if !overNATS.Swap(true) {
				resp.Topics[0].ErrorCode = int16(perr.NotController)
			}
			return resp
		}
	})
	dst.Register(register(0))
	w.awaitRegistered()
	w.change(func() {
		if len(w.kafka) != 1 {
			t.Errorf("%d requests used the Kafka port, want 1", len(w.kafka))
		}
	})
}

func TestReplayedStaleAndForeignCommandsAreRefused(t *testing.T) {
	p, l := linkedPair(t)
	src := p.src.Load()
	release := &messages.UnregisterMirrorSyncTopicRequest{ClusterId: "dst", MirrorName: "dr", Mode: 2}
	for i, step := range []struct {
		name, refusal string
		change        func(*messages.ControlRequest)
	}{
		{"valid", "", func(*messages.ControlRequest) {}},
		{"replayed", "received before", func(c *messages.ControlRequest) { c.Nonce = [16]byte{0} }},
		{"held back", "deadline", func(c *messages.ControlRequest) { c.DeadlineNs = int64(src.clock()) }},
		{"valid for longer than its nonce is kept", "deadline", func(c *messages.ControlRequest) { c.DeadlineNs += int64(time.Hour) }},
		{"for the source before a restore", "another process", func(c *messages.ControlRequest) { c.Process[0]++ }},
		{"for no process", "another process", func(c *messages.ControlRequest) { c.Process = [16]byte{} }},
		{"for another mirror", "are for mirror", func(c *messages.ControlRequest) { c.Body = registerRequest("other").Body }},
		{"an operator's release", "Kafka port", func(c *messages.ControlRequest) { c.ApiKey, c.Body = release.Key(), release.AppendTo(nil) }},
	} {
		c := registerRequest("dr")
		c.Nonce, c.Process, c.DeadlineNs = [16]byte{byte(i)}, src.sender, int64(src.clock()+nonceLifetime)
		step.change(c)
		raw, err := l.conn.Request(t.Context(), l.route.upSubject(), l.route.sign(kindRequest, messages.EncodeBus(c)))
		testenv.Must(t, err)
		raw, _ = l.route.verify(kindResponse, raw)
		msg, err := messages.DecodeBus(raw)
		testenv.Must(t, err)
		p.change(func() {
			if got := text(msg.(*messages.ControlAnswer).ErrorMessage); !strings.Contains(got, step.refusal) || len(p.requests) != 1 {
				t.Errorf("%s: %d commands ran, refused with %q", step.name, len(p.requests), got)
			}
		})
	}
}

func TestNoncesOutliveTheirDeadlines(t *testing.T) {
	var s nonces
	testenv.Must(t, s.add([16]byte{1}, 0))
	testenv.Must(t, s.add([16]byte{2}, nonceLifetime-1))
	if s.add([16]byte{2}, 2*nonceLifetime-2) == nil {
		t.Error("a nonce was forgotten within its lifetime")
	}
	testenv.Must(t, s.add([16]byte{2}, 4*nonceLifetime))
}

// cannedConn responds to every request by itself.
type cannedConn struct {
	Conn
	respond func(request []byte) []byte
}

func (c cannedConn) Request(_ context.Context, _ string, request []byte) ([]byte, error) {
	return c.respond(request), nil
}

func TestOnlyTheResponseToThisRequestCounts(t *testing.T) {
	p, l := linkedPair(t)
	r := l.route
	old := r.sign(kindResponse, messages.EncodeBus(&messages.ControlAnswer{Nonce: [16]byte{1}}))
	if p.dst.probe(t.Context(), &link{route: r, conn: cannedConn{respond: func([]byte) []byte { return old }}}) == nil {
		t.Error("accepted the response to another request")
	}
	olderSource := &link{route: r, conn: cannedConn{respond: func(request []byte) []byte {
		payload, _ := r.verify(kindRequest, request)
		return r.sign(kindResponse, payload)
	}}}
	if err := p.dst.probe(t.Context(), olderSource); err != nil || olderSource.clock.Load() != nil {
		t.Errorf("an older source must give a link without commands: %v", err)
	}
}
