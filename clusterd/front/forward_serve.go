package front

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol"
	"lockstep/protocol/messages"
)

// accept is the controller's end of a request from another node.
func (w *forwarder) accept(_ core.ReplicaID, e envelope, reply func(envelopeReply, error)) {
	w.run(e.ID, func(ctx context.Context) (kmsg.Response, error) {
		header, body, err := protocol.ParseHeader(e.Frame)
		if err != nil {
			return nil, err
		}
		req, err := protocol.DecodeRequest(header, body)
		if err != nil {
			return nil, err
		}
		return w.serve(ctx, e, req, *header.ClientID)
	}, func(resp kmsg.Response, err error) {
		var r envelopeReply
		if resp != nil {
			r.Frame = protocol.AppendResponse(nil, 0, resp)[4:]
		}
		reply(r, err)
	})
}

// run serves a request on its own goroutine, or replies with no response if this process is not the controller.
func (w *forwarder) run(id uint64, serve func(context.Context) (kmsg.Response, error), reply func(kmsg.Response, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || !w.cluster.IsController() {
		reply(nil, nil)
		return
	}
	ctx, cancel := w.env.WithTimeout(context.Background(), forwardTimeout)
	w.running[id] = cancel
	w.server.Go(func() {
		defer w.finish(id)
		defer func() {
			if p := recover(); p != nil {
				w.log.Error("a handler panicked", "reason", fmt.Sprint(p), "stack", string(debug.Stack()))
				reply(nil, fmt.Errorf("internal error on node %d; see its log", w.broker.ID()))
			}
		}()
		reply(serve(ctx))
	})
}

func (w *forwarder) cancel(_ core.ReplicaID, id uint64, reply func(struct{}, error)) {
	w.finish(id)
	reply(struct{}{}, nil)
}

func (w *forwarder) finish(id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cancel, running := w.running[id]; running {
		cancel()
		delete(w.running, id)
	}
}

func (w *forwarder) close() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for _, cancel := range shell.Entries(w.env, w.running) {
		cancel()
	}
}

// serve runs a handler between two confirmations of one term. The first makes ACLs and topics current. The second
// discards the response of a deposed controller, whose handler would report its stopped mirrors as absent.
func (w *forwarder) serve(ctx context.Context, e envelope, req kmsg.Request, clientID string) (kmsg.Response, error) {
	before, confirmed := w.confirm(ctx, e.StartWithin)
	if !confirmed || !w.cluster.IsController() || ctx.Err() != nil {
		return nil, nil
	}
	w.refreshStatuses(ctx, req)
	img := w.cluster.Newest()
	from := w.forwardedClient(e)
	from.ID, from.confirmed = clientID, &before
	arrival := w.cluster.Newest()
	resp, ok := connection.Respond(w.env, ctx.Done(), func(slot *connection.Slot) { w.handle(req, from, &Slot{slot}) })
	if !ok {
		return nil, context.Canceled
	}
	w.awaitStandby(ctx, arrival, req, resp)
	w.acknowledgePolicies(ctx, req, resp)
	if after, confirmed := w.confirm(ctx, controllerWait); respondWithinTerm && (!confirmed || after.Term != before.Term) {
		return nil, errTermEnded
	}
	if route := routeOf(req); route != routeRead && route != routeMirror && w.cluster.Newest() != img {
		w.awaitNodes(ctx, createdTopics(resp))
	}
	return resp, nil
}

// forwardedClient may do only what both nodes allow. Their authorizers differ during a rolling change, or by mistake.
func (f *Front) forwardedClient(e envelope) Client {
	from := Client{Addr: e.Addr, Host: e.Host, Principal: e.Principal}
	if forwardedKeepsAuthorizer {
		from.access = new(f.access.And(e.Access))
	}
	if e.Access.On && !f.access.On {
		f.denials.Warn("another node has an authorizer and this one has none, so its own clients may do everything; set authorizer.class.name on every node")
	}
	return from
}

func (w *forwarder) confirm(ctx context.Context, timeout time.Duration) (broker.Stamp, bool) {
	ctx, cancel := w.env.WithTimeout(ctx, timeout)
	defer cancel()
	confirmed := make(chan broker.Stamp, 1)
	w.cluster.Confirm(func(stamp broker.Stamp, err error) {
		if err != nil {
			cancel()
			return
		}
		confirmed <- stamp
	})
	return shell.Recv(w.env, confirmed, ctx.Done())
}

// refreshStatuses updates the offsets that a description shows. Those of a node that does not respond stay as they were.
func (w *forwarder) refreshStatuses(ctx context.Context, req kmsg.Request) {
	switch req.Key() {
	case messages.KeyDescribeClusterMirrors, messages.KeyDescribeMirrorMetadata, messages.KeyAddTopicsToMirror:
		ctx, cancel := w.env.WithTimeout(ctx, briefWait)
		defer cancel()
		_ = w.cluster.RefreshStatuses(ctx)
	}
}

// awaitNodes gives the other live nodes a moment to apply a change, because the client's next request may go to any of them.
func (w *forwarder) awaitNodes(ctx context.Context, created []string) {
	nodes := slices.DeleteFunc(liveBrokers(w.cluster.Newest()), func(b image.Broker) bool {
		_, here := w.cluster.Broker(b.ID)
		return here
	})
	all := make(chan struct{})
	done := handler.Countdown(len(nodes), func() { close(all) })
	for _, node := range nodes {
		w.catchUps.Ask(node.ID, created, briefWait, func(struct{}, error) { done() })
	}
	w.env.WaitFor(briefWait, all, ctx.Done())
}

// catchUp replies when this node acts on the images that preceded the call, and leads its part of the new topics.
func (w *forwarder) catchUp(_ core.ReplicaID, created []string, reply func(struct{}, error)) {
	w.cluster.WhenCurrent(func() { w.control.WhenKnown(created, func() { reply(struct{}{}, nil) }) })
}

func createdTopics(resp kmsg.Response) (names []string) {
	switch r := resp.(type) {
	case *messages.CreateTopicsResponse:
		for _, t := range r.Topics {
			if t.ErrorCode == 0 {
				names = append(names, t.Name)
			}
		}
	case *kmsg.MetadataResponse:
		for _, t := range r.Topics {
			if t.ErrorCode == 0 {
				names = append(names, *t.Topic)
			}
		}
	}
	return names
}
