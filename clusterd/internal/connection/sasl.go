package connection

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/clusterd/security"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// saslSession is a connection's SASL state, owned by its reader.
//
// A client may send ApiVersions, then sends SaslHandshake and its mechanism's tokens. It must repeat the exchange as the
// same user before its session expires (KIP-368). Responses are queued like any other, so requests may be in flight.
type saslSession struct {
	*Conn
	authenticated bool
	mechanism     string
	exchange      security.Exchange // nil unless one is in progress
	rawTokens     bool              // after SaslHandshake v0, tokens have no request header
	lastReauth    time.Time
	expires       time.Time // zero for never
	lifetime      time.Duration
}

// minReauthInterval is Kafka's.
const minReauthInterval = time.Second

// Requests in flight and fetch sessions belong to the user that first authenticated.
var errPrincipalChanged = errors.New("the principal cannot change during re-authentication")

func (s *saslSession) expectsRawToken() bool { return s.rawTokens && s.exchange != nil }

func (s *saslSession) permits(key int16) bool {
	return s.authenticated || key == messages.KeySaslHandshake || key == messages.KeySaslAuthenticate || key == messages.KeyApiVersions && s.exchange == nil
}

// expired reports whether the session is over and the request is not part of a re-authentication.
func (s *saslSession) expired(key int16) bool {
	return !s.expires.IsZero() && s.env.Now().After(s.expires) && key != messages.KeySaslHandshake && (key != messages.KeySaslAuthenticate || s.exchange == nil)
}

// readFrame serves one request or raw token of an exchange.
func (s *saslSession) readFrame(deadline time.Time) error {
	if isClosed(s.done) {
		return net.ErrClosed
	}
	_ = s.socket.SetReadDeadline(deadline)
	frame, err := readUntrusted(s.in, s.listener.Receive)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the client did not authenticate within %s", s.server.Limits.Login)
	} else if err != nil {
		return err
	}
	r := s.newRequest(len(frame))
	s.inFlight.Add(1)
	if !s.expectsRawToken() {
		return s.dispatch(r, frame)
	}
	r.Key, r.rawToken, r.arrived = messages.KeySaslAuthenticate, true, s.env.Now()
	if err := s.enqueue(r); err != nil {
		return err
	}
	challenge, err := s.evaluate(frame)
	if err != nil {
		return s.reject(r, nil, err) // a raw token cannot carry an error
	}
	r.Reply(&kmsg.SASLAuthenticateResponse{SASLAuthBytes: challenge})
	return nil
}

// readUntrusted reads a frame, and allocates only as its bytes arrive.
func readUntrusted(in io.Reader, limit int) ([]byte, error) {
	var size int32
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < 0 || int(size) > limit {
		return nil, fmt.Errorf("frame length %d before authentication is not within 0..%d (sasl.server.max.receive.size)", size, limit)
	}
	frame, err := io.ReadAll(io.LimitReader(in, int64(size)))
	if err == nil && len(frame) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return frame, err
}

func (s *saslSession) handshake(r *Request, req *kmsg.SASLHandshakeRequest) error {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = s.listener.Mechanisms
	switch {
	case s.exchange != nil:
		resp.ErrorCode = int16(perr.IllegalSaslState)
		return s.reject(r, resp, errors.New("unexpected SaslHandshake during authentication"))
	case s.authenticated && (s.expires.IsZero() || s.env.Since(s.lastReauth) < minReauthInterval):
		resp.ErrorCode = int16(perr.IllegalSaslState)
	case !slices.Contains(s.listener.Mechanisms, req.Mechanism):
		resp.ErrorCode = int16(perr.UnsupportedSaslMechanism)
		return s.reject(r, resp, fmt.Errorf("mechanism %.40q is not in sasl.enabled.mechanisms %v", req.Mechanism, s.listener.Mechanisms))
	case s.authenticated && req.Mechanism != s.mechanism:
		resp.ErrorCode, resp.SupportedMechanisms = int16(perr.UnsupportedSaslMechanism), []string{s.mechanism}
		return s.reject(r, resp, fmt.Errorf("the client authenticated with %s and cannot re-authenticate with %s", s.mechanism, req.Mechanism))
	default:
		if s.authenticated {
			s.lastReauth = s.env.Now()
		}
		s.mechanism, s.rawTokens = req.Mechanism, req.Version == 0
		s.exchange = security.NewExchange(req.Mechanism, security.Users{Plain: s.listener.Plain, Scram: s.server.Credential, Tokens: s.listener.Tokens})
	}
	r.Reply(resp)
	return nil
}

func (s *saslSession) authenticate(r *Request, req *kmsg.SASLAuthenticateRequest) error {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	switch {
	case s.exchange == nil && s.authenticated:
		resp.ErrorCode = int16(perr.IllegalSaslState)
	case s.exchange == nil:
		resp.ErrorCode, resp.ErrorMessage = int16(perr.IllegalSaslState), new("send SaslHandshake before SaslAuthenticate")
		return s.reject(r, resp, errors.New("unexpected SaslAuthenticate before SaslHandshake"))
	default:
		challenge, err := s.evaluate(req.SASLAuthBytes)
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(perr.SaslAuthenticationFailed), new("authentication with "+s.mechanism+" failed: "+publicReason(err))
			return s.reject(r, resp, err)
		}
		if resp.SASLAuthBytes = challenge; s.exchange == nil {
			resp.SessionLifetimeMillis = s.lifetime.Milliseconds()
		}
	}
	r.Reply(resp)
	return nil
}

// evaluate passes a token to the exchange, and starts the session if it was the last one.
func (s *saslSession) evaluate(token []byte) ([]byte, error) {
	challenge, done, err := s.exchange.Next(token)
	if err != nil || !done {
		return challenge, err
	}
	principal := access.UserNamed(s.exchange.User())
	switch {
	case !s.authenticated:
		s.listener.Counts.Succeeded.Add(1)
	case principal == s.principal:
		s.listener.Counts.ReauthSucceeded.Add(1)
	default:
		return nil, errPrincipalChanged
	}
	s.lifetime = security.SessionLifetime(s.exchange, s.listener.Sessions[s.mechanism])
	s.principal, s.authenticated, s.exchange = principal, true, nil
	if s.lifetime > 0 {
		s.expires = s.env.Now().Add(s.lifetime)
	}
	return challenge, nil
}

// publicReason hides the details of a failure, such as whether the user exists.
func publicReason(err error) string {
	for _, public := range []error{errPrincipalChanged, security.ErrInvalidToken} {
		if errors.Is(err, public) {
			return public.Error()
		}
	}
	return security.ErrNotAuthenticated.Error()
}

// reject sends resp, if there is one, after a delay that slows down guessing. It returns when the connection is closed.
func (s *saslSession) reject(r *Request, resp kmsg.Response, reason error) error {
	user := ""
	if s.exchange != nil {
		user = fmt.Sprintf("%.249s", s.exchange.User())
	}
	if s.authenticated {
		s.listener.Counts.ReauthFailed.Add(1)
	} else {
		s.listener.Counts.Failed.Add(1)
	}
	s.server.authLog.Warn("authentication failed", "client", s.Addr, "listener", s.listener.Name, "mechanism", s.mechanism, "user", user, "reason", reason.Error())
	s.env.WaitFor(s.listener.Penalty, s.done)
	r.Reply(resp)
	s.closeAfterResponses()
	return net.ErrClosed
}
