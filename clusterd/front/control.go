package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core/access"
	"lockstep/actors/core/registration"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Source asks the source cluster of a mirror. Its methods block.
type Source controlapi.Source

// MirrorDescriber is a Source that can report the source cluster's own mirrors.
type MirrorDescriber controlapi.MirrorDescriber

// Register handles a registration without authorization. reply runs on the ledger's goroutine or on the caller's.
//
// Deprecated: Use Front.CallController, which authorizes and audits the request.
func Register(c *broker.Cluster, r *messages.RegisterMirrorSyncTopicRequest, reply func(*messages.RegisterMirrorSyncTopicResponse)) {
	controlapi.Register(c, nil, registration.Sender{}, access.Asker{}, r, reply)
}

// Unregister is Register for the end of a registration.
//
// Deprecated: Use Front.CallController, which authorizes and audits the request.
func Unregister(c *broker.Cluster, r *messages.UnregisterMirrorSyncTopicRequest, reply func(*messages.UnregisterMirrorSyncTopicResponse)) {
	controlapi.Unregister(c, registration.Sender{}, r, reply)
}

// Supersede is Register for a takeover.
//
// Deprecated: Use Front.CallController, which authorizes and audits the request.
func Supersede(c *broker.Cluster, r *messages.SupersedeMirrorTopicsRequest, reply func(*messages.SupersedeMirrorTopicsResponse)) {
	controlapi.Supersede(c, registration.Sender{}, r, reply)
}

// fail completes the slot with an error for the whole request.
func (s *Slot) fail(req kmsg.Request, code perr.Code, why string) {
	s.Reply(controlapi.ErrorResponse(req, code, why))
}
