// Package controlapi has the handlers of the admin and mirror APIs, one file for each API key. The table in clusterd/front
// says which of them run on the controller. A handler authorizes first, never blocks, and completes its call once.
package controlapi

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Handlers serves the requests that reach one logical broker. Set its fields before the first request.
type Handlers struct {
	Env        shell.Env
	Log        *slog.Logger
	Cluster    *broker.Cluster
	Broker     *broker.Broker
	Settings   map[string]string   // the broker settings given at the start
	Source     Source              // nil if this process has no mirrors
	Network    Network             // nil if this process has no links to other sites
	Denials    *Denials            // optional
	Witness    *witness.Service    // nil without --failover-mirror
	Heartbeats *heartbeat.Registry // shared by the brokers of a process
	// OverLimit logs refusals whose response has no field for the reason.
	OverLimit *connection.ThrottledLog
	// Go starts a goroutine that the owner waits for when it closes.
	Go func(func())

	selectors atomic.Pointer[[]pattern.Selector] // see selectorsOf
}

// Network is the process's connection to other sites.
type Network interface {
	// DescribeLink fills in the state of a mirror's NATS link.
	DescribeLink(out *messages.DescribeClusterMirrorsResponseMirror)
	// CheckHost and CheckMirror block.
	CheckHost(ctx context.Context) []messages.DiagnoseMirrorResponseFinding
	CheckMirror(ctx context.Context, d mirror.Description, host bool) []messages.DiagnoseMirrorResponseFinding
}

// NoNetwork explains the refusal of a request that needs a Network.
const NoNetwork = "this process does not connect to other sites"

// Call is a request in flight: who sent it, and where its response goes.
type Call struct {
	handler.Caller
	*connection.Slot
	Request kmsg.Request
	// Confirmed is the term and position that the controller confirmed first. It is nil for a request that was not forwarded.
	Confirmed *broker.Stamp
	automatic bool // the site has made the request itself
}

// Fail completes the call with an error for the whole request.
func (call *Call) Fail(code perr.Code, why string) {
	call.Reply(ErrorResponse(call.Request, code, why))
}

// requireCluster fails the call and returns false unless the caller may perform op on the cluster.
func (call *Call) requireCluster(op access.Operation) bool {
	allowed := call.MayCluster(op)
	if !allowed {
		call.Fail(perr.ClusterAuthorizationFailed, call.ClusterDenial(op))
	}
	return allowed
}

// requireMirror is requireCluster for a mirror.
func (call *Call) requireMirror(op access.Operation, name string) bool {
	allowed := call.May(op, access.ClusterMirror, name)
	if !allowed {
		call.Fail(perr.ClusterMirrorAuthorizationFailed, call.Denial(op, access.ClusterMirror, name))
	}
	return allowed
}

// detached runs work that blocks on its own goroutine. The context ends after sourceTimeout, or when the client disconnects.
func (h *Handlers) detached(call *Call, work func(context.Context)) {
	ctx, cancel := h.Env.WithTimeout(context.Background(), sourceTimeout)
	call.OnClose(cancel)
	h.Go(func() {
		defer cancel()
		work(ctx)
	})
}

func text(s string) *string { return handler.Text(s) }

// askController reports a failed controller as a timeout, because the command may have taken effect.
func (h *Handlers) askController(request shell.Request[controller.Command, controller.Done], reply func(controller.Done)) {
	shell.Ask(h.Cluster.ToController(), request, func(done controller.Done, failed *shell.Failed) {
		if failed != nil {
			done.Code, done.Text = perr.RequestTimedOut, failed.Text
		}
		reply(done)
	})
}
