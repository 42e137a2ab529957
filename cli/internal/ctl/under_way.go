package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"

	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
)

func moving(t topicInfo) bool { return t.SwitchingOver || t.Phase == "STOPPING" }

// joinUnderWay clears the refusals of topics for which an earlier command already does what verb asks, and returns
// their names. A switchover does all that a failover does, and both do all that a stop does.
func joinUnderWay(results []admin.TopicResult, topics []topicInfo, verb string) map[string]bool {
	strength := func(verb string) int { return slices.Index([]string{"stop", "failover", "switchover"}, verb) }
	underWay, joined := map[string]bool{}, map[string]bool{}
	for _, t := range topics {
		underWay[t.TopicName] = t.SwitchingOver || t.Phase == "STOPPING" && strength(t.Verb) >= strength(verb)
	}
	for i, r := range results {
		if refusedWith(r.Err, perr.MirrorTopicBeingStopped) && underWay[r.Topic] {
			results[i].Err, joined[r.Topic] = nil, true
		}
	}
	return joined
}

// awaitMoves lets the move to this cluster end before a failback reverses it.
func (c *mirrorsCommand) awaitMoves(ctx context.Context, w io.Writer, cl *admin.Client, m mirrorInfo) error {
	names := namesOf(slices.DeleteFunc(slices.Clone(m.Topics), func(t topicInfo) bool { return !moving(t) }))
	if len(names) == 0 {
		return nil
	}
	_, _ = fmt.Fprintf(w, "Waiting for %d topic(s) of mirror %s to become writable here first\n", len(names), c.Mirror)
	return c.until(ctx, w, cl, names, "the failback has not begun: repeat the command", func(t topicInfo) bool { return !moving(t) })
}
