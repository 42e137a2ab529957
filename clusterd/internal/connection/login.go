package connection

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"lockstep/actors/core/access"
	"lockstep/clusterd/security"
)

// AuthCounts are the authentication metrics of one listener. As in Kafka, a connection that needs no authentication
// counts as succeeded.
type AuthCounts struct {
	Succeeded, Failed             atomic.Int64
	ReauthSucceeded, ReauthFailed atomic.Int64
	Expired                       atomic.Int64 // connections closed at the end of their session
}

// handshakeTLS also takes the principal from the client's certificate, unless SASL follows.
func (c *Conn) handshakeTLS() error {
	socket, ok := c.socket.(*tls.Conn)
	if !ok {
		return nil
	}
	_ = socket.SetDeadline(c.env.Now().Add(c.server.Limits.Login))
	if err := socket.Handshake(); err != nil {
		return err
	}
	_ = socket.SetDeadline(time.Time{})
	certificates := socket.ConnectionState().PeerCertificates
	if len(certificates) == 0 || c.sasl != nil {
		return nil
	}
	subject, err := security.Subject(certificates[0])
	if err != nil {
		return err
	}
	name, err := c.listener.Names.User(subject)
	c.principal = access.UserNamed(name)
	return err
}

// login runs the first SASL exchange, if the listener requires one.
func (c *Conn) login() error {
	if c.sasl == nil {
		c.listener.Counts.Succeeded.Add(1)
		return nil
	}
	for deadline := c.env.Now().Add(c.server.Limits.Login); !c.sasl.authenticated; {
		if err := c.sasl.readFrame(deadline); err != nil {
			if !isDisconnect(err) {
				c.loginFailed("authentication failed", err)
			}
			return net.ErrClosed
		}
	}
	return nil
}

func (c *Conn) loginFailed(message string, err error) {
	c.listener.Counts.Failed.Add(1)
	c.server.authLog.Warn(message, "client", c.Addr, "listener", c.listener.Name, "reason", err.Error())
}
