package front

import (
	"context"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// FetchMirrorMetadata v0 is the change feed that mirrors of other clusters read. It needs no permission of its own:
// each item is filtered by the permission that Kafka's API for it requires.
func (f *Front) fetchMirrorMetadata(r *messages.FetchMirrorMetadataRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*messages.FetchMirrorMetadataResponse)
	sync := f.metadataSync()
	if sync == nil {
		resp.ErrorCode, resp.ErrorMessage = int16(perr.UnsupportedVersion), text(noMetadataSync)
		slot.Reply(resp)
		return
	}
	asker := f.asker(from)
	asker.Principal = from.Principal // the export of credentials is restricted even without an authorizer
	f.detached(slot, func(ctx context.Context) {
		if err := sync.ServeFeed(ctx, r, asker, resp); err != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(err.Error())
		}
		slot.Reply(resp)
	})
}
