package fetcher

import (
	"context"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// holdCycles fails the checks of partitions that the source copies from this site, unless it has more records. A restore
// can leave two sites like that. Each would raise its leader epoch above the other's for ever, and both could empty their
// logs at the same time to copy them again (C11).
func holdCycles(ctx context.Context, conn *Conn, home core.ClusterID, results map[core.PartitionID]*check) error {
	var suspects []*check
	for _, r := range results {
		if r.code == perr.None && r.copyEnd != core.Unknown && r.copyEnd <= r.next && cycleWaits {
			suspects = append(suspects, r)
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	mirrors, err := listMirrors(ctx, conn)
	copied := copiedFrom(mirrors, home)
	for _, r := range suspects {
		if copied[r.topic] {
			r.code, r.text = perr.InvalidClusterMirrorState, standing.CopiedBothWays
		}
	}
	return err
}

// copiedFrom names the topics that the mirrors copy from a cluster.
func copiedFrom(mirrors []messages.ListClusterMirrorsResponseMirror, origin core.ClusterID) map[string]bool {
	copied := map[string]bool{}
	for _, m := range mirrors {
		for i, name := range m.TopicNames {
			if core.ClusterID(m.SourceClusterId) == origin && i < int(m.TopicCount) {
				copied[name] = true
			}
		}
	}
	return copied
}
