package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// pending warns of topics that were set to SYNC and have to catch up first: a deferred promotion is a success, and
// must not look like one that is done (KIP, AlterMirrorTopicType).
func (c *mirrorsCommand) pending(ctx context.Context, w io.Writer, cl *admin.Client, topics []string) error {
	m, err := c.info(ctx, cl)
	if err != nil {
		return err
	}
	named := setOf(topics)
	waiting := slices.DeleteFunc(m.Topics, func(t topicInfo) bool { return !named[printable(t.TopicName)] || t.EffectiveMirrorType == admin.Sync })
	warn := func(subject string, partitions []messages.DescribeClusterMirrorsResponsePartition, stays string) {
		fmt.Fprintf(w, "Warning: %s: pending lag drain (%s): %s ASYNC until its lag is zero and the source has registered the "+
			"mirror, then becomes SYNC automatically\n", subject, behind(partitions, "lag not known yet"), stays)
	}
	if len(waiting) > maxListed {
		var partitions []messages.DescribeClusterMirrorsResponsePartition
		for _, t := range waiting {
			partitions = append(partitions, t.Partitions...)
		}
		warn(fmt.Sprintf("%d topics", len(waiting)), partitions, "each stays")
		return nil
	}
	for _, t := range waiting {
		warn("topic "+printable(t.TopicName), t.Partitions, "it stays")
	}
	return nil
}

// behind is how many records partitions lack together, or unknown if one of them does not know.
func behind(partitions []messages.DescribeClusterMirrorsResponsePartition, unknown string) string {
	lag := int64(0)
	for _, p := range partitions {
		if p.Lag < 0 {
			return unknown
		}
		lag += p.Lag
	}
	return fmt.Sprintf("%d records behind", lag)
}
