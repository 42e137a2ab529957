package front

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/clusterd/internal/quota"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Client is who sent a request.
type Client struct {
	ID   string // client id; "" when the client gave none
	Addr string
	Host string // the address without its port, as ACLs name it
	// Principal is who the client has shown to be; Anonymous where the listener asks nobody.
	Principal access.Principal
	at        *Listener     // by which it came; nil outside of a connection
	conn      *clientConn   // nil outside of a connection
	confirmed *broker.Stamp // set when the controller serves a forwarded request
	// access replaces the controller's own settings for a forwarded request. See Front.caller.
	access *access.Settings
}

// Slot holds a response's place in its connection's order. A handler completes it once, from any goroutine.
type Slot struct{ *connection.Slot }

// NewSlot returns a slot that belongs to no connection.
func NewSlot() *Slot { return &Slot{connection.NewSlot()} }

// clientConn is the connection.Handler that passes a connection's requests to the API handlers.
type clientConn struct {
	*connection.Conn
	front        *Front
	listener     *Listener
	stream       mirrorStream
	produces     produceRouter
	readAhead    atomic.Pointer[readAhead]
	unthrottled  bool        // owned by the writer
	hasCommitted atomic.Bool // offsets of any group
}

func (c *clientConn) Supports(key, version int16) bool {
	a := apis[key]
	return a != nil && c.front.serves(a.API, version)
}

func (c *clientConn) Handle(r *connection.Request, body kmsg.Request) {
	if body == nil {
		r.Reply(unsupportedApiVersions())
		return
	}
	if code, why := c.listener.refuses(body.Key()); code != perr.None {
		r.Reply(controlapi.ErrorResponse(body, code, why))
		return
	}
	if r.Key != messages.KeyProduce {
		c.produces.awaitRouted()
	}
	from := Client{ID: r.ClientID, Addr: c.Addr, Host: c.Host, Principal: r.Principal, at: c.listener, conn: c}
	if routeOf(body) != routeLocal {
		c.front.forwarder.forward(body, from, &Slot{&r.Slot})
		return
	}
	c.front.handle(body, from, &Slot{&r.Slot})
}

func (f *Front) handle(req kmsg.Request, from Client, slot *Slot) {
	if f.audit != nil {
		slot.Observer = f.audit(req, from)
	}
	apis[req.Key()].handle(f, req, from, slot)
}

// BeforeWrite applies quotas. A sync mirror's connection is exempt, because acks wait for its reports (F51).
func (c *clientConn) BeforeWrite(r *connection.Request, response kmsg.Response, busy time.Duration) {
	c.unthrottled = c.unthrottled || r.Unthrottled
	img := c.front.image()
	if c.unthrottled || img == nil || len(img.Quotas) == 0 || r.Key >= firstMirrorKey {
		return
	}
	usage := quota.Usage{Key: r.Key, RequestBytes: r.Size, Busy: busy, Response: response}
	if throttle := c.front.quotas.Charge(img, quota.Client{User: r.Principal.Name(), ID: r.ClientID}, usage, c.front.env.Now()); throttle > 0 {
		c.Mute(throttle)
	}
}

func (c *clientConn) Close() {
	c.stream.close()
	c.produces.close()
}

func (c Client) limitFetch(img *image.Image, maxBytes int) int {
	return quota.LimitFetch(img, quota.Client{User: c.Principal.Name(), ID: c.ID}, maxBytes)
}
