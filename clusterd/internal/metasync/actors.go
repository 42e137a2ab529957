package metasync

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/partition"
)

func askController[R core.Reply](ctx context.Context, c *broker.Cluster, build func(core.RequestID) controller.Command) (R, error) {
	return ask[R](ctx, func(reply func(any)) { c.Controller(build, reply) })
}

// askShards sends each group shard its items, all at once so that they share a disk sync. Shards without items are
// asked only if all is set.
func askShards[R core.Reply, T any](ctx context.Context, c *broker.Cluster, items *[group.Shards][]T, all bool, build func(core.RequestID, []T) group.Command) ([]R, error) {
	replies := make([]R, group.Shards)
	var pending errgroup.Group
	for shard, list := range items {
		if len(list) == 0 && !all {
			continue
		}
		pending.Go(func() (err error) {
			replies[shard], err = ask[R](ctx, func(reply func(any)) {
				c.GroupShard(int32(shard), func(ref core.RequestID) group.Command { return build(ref, list) }, reply)
			})
			return err
		})
	}
	return replies, pending.Wait()
}

// exportGroups reads the named groups, or every group if names is nil.
func (s *Service) exportGroups(ctx context.Context, names []string) (groups []group.ExportedGroup, err error) {
	var byShard [group.Shards][]string
	for _, name := range names {
		byShard[group.Shard(name)] = append(byShard[group.Shard(name)], name)
	}
	replies, err := askShards[group.OffsetsExported](ctx, s.Cluster, &byShard, names == nil, func(ref core.RequestID, names []string) group.Command {
		return group.ExportOffsets{Ref: ref, Groups: names}
	})
	for _, reply := range replies {
		groups = slices.Concat(groups, reply.Groups)
	}
	return groups, err
}

func (s *Service) leaderView(id core.PartitionID) (partition.View, bool) {
	leader, ok := s.Cluster.Leader(id)
	if !ok {
		return partition.View{}, false
	}
	view := leader.View()
	return view, view.IsLeader
}
