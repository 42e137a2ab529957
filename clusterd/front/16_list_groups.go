package front

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// ListGroups v0–5. v3 is flexible, v4 filters by state (compat-G08), v5 by type. Each broker lists the
// groups it coordinates; clients ask all of them.

func (f *Front) listGroups(r *kmsg.ListGroupsRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*kmsg.ListGroupsResponse)
	all := f.caller(from).SeesCluster(access.Describe)
	if f.coordinatorAway() {
		slot.fail(r, perr.CoordinatorLoadInProgress, "")
		return
	}
	shards := f.cluster.GroupShards(f.broker.Image(), f.broker.ID())
	var mu sync.Mutex
	done := handler.Countdown(len(shards), func() { slot.Reply(resp) })
	for _, shard := range shards {
		request := group.ListGroups{States: r.StatesFilter, Types: r.TypesFilter}
		shell.Ask(f.cluster.ToGroups(shard), request, func(listed group.Listed, failed *shell.Failed) {
			defer done()
			mu.Lock()
			defer mu.Unlock()
			if failed != nil {
				resp.ErrorCode = int16(perr.CoordinatorNotAvailable)
				return
			}
			for _, g := range listed.Groups {
				if !all && !f.caller(from).Sees(access.Describe, access.Group, g.Group) {
					continue
				}
				out := kmsg.NewListGroupsResponseGroup()
				out.Group, out.ProtocolType, out.GroupState, out.GroupType = g.Group, g.ProtocolType, g.State, g.Type
				resp.Groups = append(resp.Groups, out)
			}
		})
	}
}
