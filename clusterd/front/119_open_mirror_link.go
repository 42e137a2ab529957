package front

import (
	"context"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Network is the process's connection to other sites.
type Network interface {
	// OpenLink issues NATS credentials to an authorized client, which knows this cluster as host.
	OpenLink(r *messages.OpenMirrorLinkRequest, from Client, host string) (*messages.OpenMirrorLinkResponse, error)
	// DescribeLink fills in the state of a mirror's NATS link.
	DescribeLink(out *messages.DescribeClusterMirrorsResponseMirror)
	// CheckHost and CheckMirror block.
	CheckHost(ctx context.Context) []messages.DiagnoseMirrorResponseFinding
	CheckMirror(ctx context.Context, d mirror.Description, host bool) []messages.DiagnoseMirrorResponseFinding
}

const noNetwork = "this process does not connect to other sites"

// OpenMirrorLink v0 gives a destination the credentials of its NATS link.
func (f *Front) openMirrorLink(r *messages.OpenMirrorLinkRequest, from Client, slot *Slot) {
	refuse := func(code perr.Code, why string) {
		slot.Reply(&messages.OpenMirrorLinkResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why)})
	}
	key := core.MirrorKey{Cluster: core.ClusterID(r.ClusterId), Mirror: core.MirrorName(r.MirrorName)}
	if why := f.actsFor(from, key, deniedCredentials); why != "" {
		refuse(perr.ClusterAuthorizationFailed, why)
		return
	}
	if f.network == nil {
		refuse(perr.UnsupportedVersion, noNetwork)
		return
	}
	var host string
	if from.at != nil {
		host = from.at.Addresses[f.broker.ID()].Host
	}
	resp, err := f.network.OpenLink(r, from, host)
	if err != nil {
		refuse(perr.InvalidRequest, err.Error())
		return
	}
	slot.Reply(resp)
}
