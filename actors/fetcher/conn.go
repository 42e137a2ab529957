package fetcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol"
	"lockstep/protocol/client"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

// Conn is a connection to a source broker, for one request at a time. A failed or cancelled request closes it.
type Conn struct {
	addr     string
	tcp      *watchedConn
	socket   *client.Socket
	cluster  core.ClusterID // the source that the mirror was created for
	security properties.Security
	accepted bool // the broker has responded to more than ApiVersions, which needs no login
	// mutedUntil is when the source reads from the connection again, after it throttled a fetch.
	mutedUntil time.Time
}

const (
	clientID = "lockstep-mirror"
	// A first batch comes whole however large it is, so only the protocol bounds a response. Memory is taken as bytes arrive.
	maxResponse = math.MaxInt32
)

// Dial connects to a broker, logs in, and checks that it belongs to c.SourceCluster.
func Dial(ctx context.Context, c Config, addr string) (*Conn, error) {
	nc, err := c.Env.Dial(ctx, &net.Dialer{Timeout: c.DialTimeout, KeepAlive: 5 * time.Second}, addr)
	if err != nil {
		return nil, err
	}
	conn := &Conn{addr: addr, tcp: &watchedConn{Conn: nc, env: c.Env}, cluster: core.ClusterID(c.SourceCluster), security: c.Security}
	if err = conn.login(ctx, c); err == nil {
		err = conn.belongs(ctx, c)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Conn) login(ctx context.Context, config Config) error {
	secured, err := c.security.Secure(ctx, c.tcp, c.addr)
	if err != nil {
		return err
	}
	defer c.tcp.env.OnDone(ctx, c.Close)()
	options := client.Options{ClientID: config.ClientID, MaxAnswer: maxResponse, Security: c.security}
	if c.socket, err = client.Open(ctx, secured, c.addr, options); err != nil {
		return c.explain(ctx, err)
	}
	c.accepted = c.security.Mechanism() != nil
	return nil
}

// Do sends req in the version that is set. It first renews a SASL session that is about to end.
func (c *Conn) Do(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	defer c.tcp.env.OnDone(ctx, c.Close)()
	if err = ctx.Err(); err == nil && c.socket.RenewalDue(c.tcp.env.Now()) {
		err = c.socket.Authenticate(ctx)
	}
	if err == nil {
		resp, err = c.socket.RoundTrip(req)
	}
	if err != nil {
		c.Close()
		return nil, c.explain(ctx, err)
	}
	c.accepted = true
	if fetch, ok := resp.(*messages.FetchResponse); ok && fetch.ThrottleTimeMs > 0 {
		c.mutedUntil = c.tcp.env.Now().Add(time.Duration(fetch.ThrottleTimeMs) * time.Millisecond)
	}
	return resp, nil
}

// do is Conn.Do with the response's type.
func do[R kmsg.Response](ctx context.Context, c *Conn, req kmsg.Request) (typed R, err error) {
	resp, err := c.Do(ctx, req)
	if err != nil {
		return typed, err
	}
	return resp.(R), nil
}

// explain adds the likely cause to an error. A broker that expects another security.protocol just hangs up.
func (c *Conn) explain(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case c.accepted:
		return err
	case errors.Is(err, protocol.ErrFrameTooLarge):
		return fmt.Errorf("%w: the listener uses TLS or is not a Kafka listener; security.protocol is %s", err, c.security.Protocol())
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("the broker closed the connection (%w): it is shutting down, or requires a security.protocol other than %s", err, c.security.Protocol())
	}
	return err
}

// Pick returns the broker's highest version of an API that is not above newest.
func (c *Conn) Pick(key, newest int16) (int16, error) { return c.socket.Pick(key, newest) }

// newest is the newest version of an API the broker speaks, -1 if it does not know the API.
func (c *Conn) newest(key int16) int16 {
	if _, version, ok := c.socket.Versions(key); ok {
		return version
	}
	return -1
}

// Close may be called from any goroutine, and more than once.
func (c *Conn) Close() { _ = c.tcp.Close() }

// resetOnClose makes Close drop what the kernel has not sent yet, so that a cancelled request cannot arrive later (C8).
func (c *Conn) resetOnClose() {
	if tcp, ok := c.tcp.Conn.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is closed already
	}
}
