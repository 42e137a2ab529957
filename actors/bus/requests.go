package bus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/bus/facts"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const (
	// requestTimeout is how long a destination waits for a response over NATS, and how long its command stays valid.
	requestTimeout = time.Second
	// A new mirror is ready to register before its link is up, so its commands wait for linkWait in all.
	linkWait, linkPoll = 150 * time.Millisecond, 5 * time.Millisecond
)

// sourceClock turns this process's clock into that of one process of the source. The result is early by the time that
// the probe's response took, so a deadline passes there no later than here.
type sourceClock struct {
	process [16]byte
	offset  time.Duration
}

// ask sends a command over NATS, and over the Kafka port if that gives no response.
func (o *outlet) ask(ctx context.Context, config map[string]string, req kmsg.Request) (kmsg.Response, error) {
	// A signed link acts as the user of the settings that it was opened with.
	if l := o.awaitLink(ctx); l != nil && (!l.route.signed() || maps.Equal(l.config, config)) {
		resp, err := o.bus.command(ctx, l, req)
		if err == nil || ctx.Err() != nil {
			return resp, err
		}
		o.log.Debug("sending a command over the Kafka port instead of NATS", "reason", err)
	}
	return o.bus.options.Ask(ctx, config, req)
}

// awaitLink returns nil unless the link is up, or comes up while it is new.
func (o *outlet) awaitLink(ctx context.Context) *link {
	for env := o.bus.env; ; {
		o.mu.Lock()
		l, connecting := o.link, o.source.Cluster != "" && env.Since(o.sourceSince) < linkWait
		o.mu.Unlock()
		if l != nil && l.up() {
			return l
		}
		if !connecting || env.WaitFor(linkPoll, ctx.Done()) != shell.TimedOut {
			return nil
		}
	}
}

func (b *Bus) command(ctx context.Context, l *link, req kmsg.Request) (kmsg.Response, error) {
	clock := l.clock.Load()
	if clock == nil {
		return nil, errors.New("the source's release cannot expire commands")
	}
	a, err := b.exchange(ctx, l, &messages.ControlRequest{ApiKey: req.Key(), ApiVersion: req.GetVersion(), Body: req.AppendTo(nil),
		Process: clock.process, DeadlineNs: int64(b.clock() + clock.offset + requestTimeout)})
	if err != nil {
		return nil, err
	}
	if a.ErrorCode != 0 {
		return nil, fmt.Errorf("the source rejected the request over NATS: %s: %s", perr.Code(a.ErrorCode).Name(), text(a.ErrorMessage))
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if err := resp.ReadFrom(a.Body); err != nil {
		return nil, err
	}
	if facts.LacksController(resp) {
		return nil, errors.New("the linked node of the source cannot reach its controller")
	}
	return resp, nil
}

// probeBody is a Register without topics, which every release answers and none acts on.
var probeBody = messages.NewPtrRegisterMirrorSyncTopicRequest().AppendTo(nil)

func isProbe(c *messages.ControlRequest) bool {
	return c.ApiKey == messages.KeyRegisterMirrorSyncTopic && bytes.Equal(c.Body, probeBody)
}

// probe checks that the source cluster itself responds, and reads its clock. Any NATS server would accept the floors and drop them.
func (b *Bus) probe(ctx context.Context, l *link) error {
	a, err := b.exchange(ctx, l, &messages.ControlRequest{ApiKey: messages.KeyRegisterMirrorSyncTopic, Body: probeBody})
	if err = cmp.Or(l.checkPayloadLimit(), err); err != nil {
		return err
	}
	var clock *sourceClock
	if a.Process != [16]byte{} {
		clock = &sourceClock{a.Process, time.Duration(a.ClockNs) - b.clock()}
	}
	l.clock.Store(clock)
	return nil
}

// exchange addresses a request, sends it once and returns the source's response to that very message.
func (b *Bus) exchange(ctx context.Context, l *link, c *messages.ControlRequest) (*messages.ControlAnswer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := l.route
	c.SourceCluster, c.DestinationCluster, c.Nonce = r.source, string(b.options.Cluster), b.env.RandomID()
	request := messages.EncodeBus(c)
	subject, message := controlSubject(r.source), request
	if r.signed() {
		subject, message = r.upSubject(), r.sign(kindRequest, request)
	}
	ctx, cancel := b.env.WithTimeout(ctx, requestTimeout)
	defer cancel()
	send := l.request
	if isProbe(c) {
		send = l.conn.Request // a probe is what brings the link up
	}
	response, err := send(ctx, subject, message)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return nil, fmt.Errorf("cluster %s is not connected to this NATS server", r.source)
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("cluster %s did not respond over NATS within %s", r.source, requestTimeout)
	case err != nil:
		return nil, err
	}
	authentic := true
	if r.signed() {
		response, authentic = r.verify(kindResponse, response)
	}
	if authentic && isProbe(c) && bytes.Equal(response, request) {
		return &messages.ControlAnswer{}, nil // an older source echoes a signed probe
	}
	msg, err := messages.DecodeBus(response)
	a, ok := msg.(*messages.ControlAnswer)
	// An older source leaves the nonce out of its response to an unsigned probe.
	if !authentic || err != nil || !ok || a.Nonce != c.Nonce && (r.signed() || !isProbe(c)) && responsesEchoNonce {
		return nil, fmt.Errorf("the response over NATS is not from cluster %s", r.source)
	}
	return a, nil
}
