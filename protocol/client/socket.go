package client

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol"
	"lockstep/protocol/properties"
)

// Socket is the part of a Conn that needs no goroutine or timer: framing, version negotiation and SASL. Its calls block
// until the network connection responds or its owner closes it. One goroutine may Send while another one Receives.
// After an error the Socket is unusable.
type Socket struct {
	apiVersions
	net      net.Conn
	clientID *string
	limit    int
	security properties.Security
	nextID   int32
	renewAt  time.Time
}

// defaultLimit also bounds the handshake, where the first bytes of a TLS or HTTP server would pass for the size of a larger response.
const defaultLimit = 128 << 20

// Open reads the broker's API versions and logs in. Any TLS handshake on nc must be complete.
func Open(ctx context.Context, nc net.Conn, addr string, o Options) (*Socket, error) {
	s := &Socket{addr: addr, net: nc, security: o.Security}
	limit := cmp.Or(max(o.MaxAnswer, 0), defaultLimit)
	s.limit = min(limit, defaultLimit)
	if o.ClientID != "" {
		s.clientID = &o.ClientID
	}
	if err := s.handshake(); err != nil {
		return nil, fmt.Errorf("ApiVersions of %s: %w", addr, properties.TLSError(addr, err))
	}
	s.limit = limit
	return s, s.Authenticate(ctx)
}

// RenewAt is when Authenticate must be called again (KIP-368). It is zero if the session does not expire.
func (s *Socket) RenewAt() time.Time { return s.renewAt }

// RenewalDue reports whether RenewAt has come.
func (s *Socket) RenewalDue(now time.Time) bool { return !s.renewAt.IsZero() && !now.Before(s.renewAt) }

// Authenticate starts a SASL session. No request may be in flight.
func (s *Socket) Authenticate(ctx context.Context) error {
	return s.authenticate(ctx, func(_ context.Context, req kmsg.Request) (kmsg.Response, error) { return s.RoundTrip(req) })
}

func (s *Socket) authenticate(ctx context.Context, ask properties.Ask) (err error) {
	s.renewAt, err = s.security.Authenticate(ctx, s.addr, s.ranges[int16(kmsg.SASLAuthenticate)].max, ask)
	return err
}

// RoundTrip sends req in the version that is set and reads its response.
func (s *Socket) RoundTrip(req kmsg.Request) (kmsg.Response, error) {
	id := s.NextID()
	if err := s.Send(id, req); err != nil {
		return nil, err
	}
	return s.Receive(id, req)
}

// NextID returns a new correlation id.
func (s *Socket) NextID() int32 {
	s.nextID++
	return s.nextID - 1
}

// Send writes a request.
func (s *Socket) Send(id int32, req kmsg.Request) error {
	_, err := s.net.Write(protocol.AppendRequest(nil, id, s.clientID, req))
	return err
}

// Receive reads the next response, which must be the one to req.
func (s *Socket) Receive(id int32, req kmsg.Request) (kmsg.Response, error) {
	frame, err := s.expect(id)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, protocol.DecodeResponse(frame, resp)
}

func (s *Socket) expect(id int32) ([]byte, error) {
	got, frame, err := s.readFrame()
	if err == nil && got != id {
		err = fmt.Errorf("response has correlation id %d, expected %d", got, id)
	}
	return frame, err
}

func (s *Socket) readFrame() (id int32, frame []byte, err error) {
	if frame, err = protocol.ReadFrame(s.net, s.limit); err == nil {
		id, err = protocol.ResponseCorrelation(frame)
	}
	return id, frame, err
}
