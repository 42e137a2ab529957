package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
)

func (c *Plane) spawnGroups(shard int) {
	c.groups[shard] = spawn(c, shell.Spec[group.State, group.Command, group.Event, group.Effect]{
		ID: "group-" + strconv.Itoa(shard), Machine: group.Machine(), Level: slog.LevelDebug, Tick: group.Tick{},
		Timer:   func(f group.Effect) (int64, bool) { t, ok := f.(group.ArmTimer); return t.At, ok },
		Perform: func(f group.Effect) { panic(fmt.Sprintf("control: unknown group effect %T", f)) },
		Observe: func(ev group.Event) {
			c.logGroup(ev)
			c.MetadataSync().GroupEvent(ev)
		},
		Started: afterPanic[group.State](func() { c.groups[shard].Tell(group.Resume{Settings: c.config.Groups}) }),
	})
}

// ToGroups addresses a shard of the group coordinator; see group.Shard. The caller checks GroupOwner.
func (c *Plane) ToGroups(shard int32) shell.Target[group.Command] { return c.groups[shard] }

// TruncateOffsets implements seam.Control.
func (c Server) TruncateOffsets(id core.PartitionID, end core.Offset) (err error) {
	topic, known := c.Newest().Topic(id.Topic)
	if !known {
		return nil
	}
	if end, err = c.belowRestoredTail(id, end); err != nil {
		return err
	}
	cut := group.TruncateOffsets{Topic: topic.Name, Partition: id.Index, End: end, KeepPending: true}
	abort, err := c.truncateInShards(cut)
	if err != nil || len(abort.Groups) == 0 {
		return err
	}
	for _, shard := range c.transactions {
		if _, err := shell.Call(context.Background(), c.Env(), shard, abort); err != nil {
			return fmt.Errorf("abort the transactions that have read beyond the cut: %w", err)
		}
	}
	cut.KeepPending = false // a commit that was decided before the abort must be lowered too
	_, err = c.truncateInShards(cut)
	return err
}

// truncateInShards gives a truncation to every shard, and returns the abort of the groups that it skipped. It blocks.
func (c Server) truncateInShards(cut group.TruncateOffsets) (abort transaction.AbortInGroups, err error) {
	type result struct {
		skipped map[string]group.SkipReason
		failed  *shell.Failed
	}
	results := make(chan result, len(c.groups))
	for _, shard := range c.groups {
		shell.Ask(shard, cut, func(a group.OffsetsMirrored, failed *shell.Failed) { results <- result{a.Skipped, failed} })
	}
	abort.Groups = map[string]bool{}
	for range c.groups {
		r, _ := shell.Recv(c.Env(), results, nil)
		if r.failed != nil {
			err = errors.New("lower the group offsets to the cut: " + r.failed.Text)
		}
		for name := range r.skipped {
			abort.Groups[name] = true
		}
	}
	return abort, err
}

// removeOffsetsOf removes the offsets of a deleted topic. Hidden ones would show again if a mirror brought the topic back.
func (c Server) removeOffsetsOf(t *image.Topic) {
	for _, shard := range c.groups {
		cmd := group.TruncateOffsets{Topic: t.Name, Deleted: t.ID, Further: int32(len(t.Partitions)) - 1}
		shell.Ask(shard, cmd, func(group.OffsetsMirrored, *shell.Failed) {})
	}
}

// GroupOwner is the broker that serves a group, as img sees it; NoReplica while none is live.
func (c *View) GroupOwner(img *image.Image, groupID string) core.ReplicaID {
	return img.ShardOwner(group.Shard(groupID))
}

// GroupShards lists the shards that img gives to a broker.
func (c *View) GroupShards(img *image.Image, owner core.ReplicaID) []int32 {
	return shardsOf(img, owner, group.Shards)
}

// shardsOf lists the first n shards that img gives to a broker.
func shardsOf(img *image.Image, owner core.ReplicaID, n int32) (list []int32) {
	for shard := range n {
		if img.ShardOwner(shard) == owner {
			list = append(list, shard)
		}
	}
	return list
}
