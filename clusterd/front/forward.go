package front

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/protocol"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const (
	// controllerWait outlasts an election with the default lease, and ends before clients give up on the connection.
	controllerWait = 8 * time.Second
	// briefWait replaces it for requests that must not be held back.
	briefWait = time.Second
	// forwardTimeout is a backstop. A call normally ends with its response, its client or the controller's term.
	forwardTimeout = 5 * time.Minute
	forwardPoll    = 50 * time.Millisecond
)

// envelope carries a client's request to the controller, which authorizes it as the client's.
type envelope struct {
	ID         uint64
	Frame      []byte // without its length
	Principal  access.Principal
	Addr, Host string
	// StartWithin is how long the controller may take to confirm its term.
	StartWithin time.Duration
	// Access is the authorizer of the node that the client connected to.
	Access access.Settings
}

// envelopeReply has no Frame if the request was not started.
type envelopeReply struct{ Frame []byte }

// forwarder runs control requests on the controller. A single process is its own controller and takes the same path.
type forwarder struct {
	*Front
	requests *broker.Service[envelope, envelopeReply]
	cancels  *broker.Service[uint64, struct{}]
	catchUps *broker.Service[[]string, struct{}]

	mu      sync.Mutex
	closed  bool
	running map[uint64]context.CancelFunc // by envelope id
}

func (f *Front) startForwarder() {
	w := &forwarder{Front: f, running: map[uint64]context.CancelFunc{}}
	f.forwarder = w // before the first request can arrive
	w.catchUps = broker.NewService(f.cluster, "front.catch-up", w.catchUp)
	w.cancels = broker.NewService(f.cluster, "front.cancel", w.cancel)
	w.requests = broker.NewService(f.cluster, "front.request", w.accept)
}

// forward completes the slot with the controller's response.
func (w *forwarder) forward(req kmsg.Request, from Client, slot *Slot) {
	w.start(slot, startDelay(req), forwardTimeout, func(ctx context.Context) {
		unknown := from.at.takeHiddenIDs(w.cluster.Newest(), req)
		resp := w.CallController(ctx, req, from)
		if deleted, ok := resp.(*kmsg.DeleteTopicsResponse); ok {
			deleted.Topics = append(deleted.Topics, unknown...)
		}
		slot.Reply(resp)
	})
}

// CallController serves an admin or mirror request on the controller, authorized and audited as one from the Kafka port.
// It blocks, and reports a failure in the response. The request's API must be one that is routed to the controller.
func (f *Front) CallController(ctx context.Context, req kmsg.Request, from Client) kmsg.Response {
	if req.Key() == messages.KeyMirrorHeartbeat && !f.cluster.Newest().Supports(image.FeatureLevel3) {
		return controlapi.ErrorResponse(req, perr.UnsupportedVersion, "some nodes of this site run an older release")
	}
	wait := controllerWait
	if routeOf(req) == routeMirror {
		wait = briefWait
	}
	arrival := f.cluster.Newest()
	resp, err := f.forwarder.call(ctx, req, from, wait)
	if err != nil {
		code, why := f.forwarder.explain(req, err)
		return controlapi.ErrorResponse(req, code, why)
	}
	failOvertaken(f.cluster.ID(), arrival, f.cluster.Newest(), resultsOf(req, resp))
	return resp
}

// start runs work after the connection's earlier responses, so that its requests take effect in order.
func (w *forwarder) start(slot *Slot, delay, timeout time.Duration, work func(context.Context)) {
	w.inTurn(slot, delay, func() {
		ctx, cancel := w.env.WithTimeout(context.Background(), timeout)
		slot.OnClose(cancel)
		w.server.Go(func() {
			defer cancel()
			work(ctx)
		})
	})
}

// explain turns the failure of a call into a retriable error.
func (w *forwarder) explain(req kmsg.Request, err error) (perr.Code, string) {
	if errors.Is(err, broker.ErrNotSent) || routeOf(req) == routeRead {
		return perr.NotController, fmt.Sprintf("node %d of cluster %s cannot reach a controller; nothing was changed. Retry, and if this lasts, check etcd and the node's log",
			w.broker.ID(), w.cluster.ID())
	}
	why := fmt.Sprintf("the controller was lost during the request, which may have taken effect; retry it (%v)", err)
	if req.Key() >= firstMirrorKey {
		return perr.CoordinatorNotAvailable, why
	}
	return perr.RequestTimedOut, why
}

// call waits at most wait for a controller to start the request.
func (w *forwarder) call(ctx context.Context, req kmsg.Request, from Client, wait time.Duration) (kmsg.Response, error) {
	e := envelope{Principal: from.Principal, Addr: from.Addr, Host: from.Host, Access: w.access}
	for deadline := w.env.Now().Add(wait); ; {
		e.ID, e.StartWithin = w.env.Uint64(), w.env.Until(deadline)
		resp, err := w.attempt(ctx, e, req, from.ID)
		if err == nil {
			return resp, nil
		}
		retry := routeOf(req) == routeRead || routeOf(req) == routeWrite && errors.Is(err, broker.ErrNotSent)
		if !retry || w.env.WaitFor(forwardPoll, ctx.Done()) != shell.TimedOut || w.env.Until(deadline) <= 0 {
			return nil, err
		}
	}
}

var errTermEnded = errors.New("its term ended")

func (w *forwarder) attempt(ctx context.Context, e envelope, req kmsg.Request, clientID string) (kmsg.Response, error) {
	img := w.cluster.Newest()
	if !w.cluster.Connected() {
		return nil, broker.ErrNotSent
	}
	var resp kmsg.Response
	var err error
	done := make(chan struct{})
	cancel := w.send(img.Controller, e, req, clientID, func(r kmsg.Response, failure error) {
		resp, err = r, failure
		close(done)
	})
	for w.env.WaitFor(briefWait, done, ctx.Done()) != 0 {
		// A frozen controller reports no error, so look for its successor.
		if ctx.Err() != nil || w.cluster.Newest().Term != img.Term {
			cancel()
			return nil, cmp.Or(ctx.Err(), errTermEnded)
		}
	}
	if err == nil && resp == nil {
		return nil, broker.ErrNotSent
	}
	return resp, err
}

// send passes a request to the controller, and encodes it only for another process. The response is nil if it was not started.
func (w *forwarder) send(to core.ReplicaID, e envelope, req kmsg.Request, clientID string, reply func(kmsg.Response, error)) (cancel func()) {
	if w.cluster.IsController() {
		w.run(e.ID, func(ctx context.Context) (kmsg.Response, error) { return w.serve(ctx, e, req, clientID) }, reply)
		return func() { w.finish(e.ID) }
	}
	e.Frame = protocol.AppendRequest(nil, 0, &clientID, req)[4:]
	w.requests.Ask(to, e, forwardTimeout, func(r envelopeReply, err error) {
		if err != nil || len(r.Frame) == 0 {
			reply(nil, err)
			return
		}
		resp := req.ResponseKind()
		reply(resp, protocol.DecodeResponse(r.Frame, resp))
	})
	return func() { w.cancels.Tell(to, e.ID) }
}

// autoCreate has the controller create the topics that a Metadata request names. If it cannot be reached they stay
// unknown, which clients retry, and the other topics of the request are still described.
func (w *forwarder) autoCreate(names []string, from Client, slot *Slot, done func(refused map[string]perr.Code)) {
	req := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	w.start(slot, 0, 3*briefWait, func(ctx context.Context) {
		refused := map[string]perr.Code{}
		if resp, err := w.call(ctx, req, from, briefWait); err == nil {
			for _, t := range resp.(*kmsg.MetadataResponse).Topics {
				refused[*t.Topic] = perr.Code(t.ErrorCode)
			}
		}
		done(refused)
	})
}

// coordinatorAway reports whether this node knows no live controller, which has all groups and transactions.
func (f *Front) coordinatorAway() bool {
	img := f.broker.Image()
	return !f.cluster.Connected() || !f.cluster.IsController() && !img.Brokers[img.Controller].Live
}
