package group

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// retainWhileMirrored is the RetainMs of an offset that a mirror copied. Such an offset expires at the source, not here.
const retainWhileMirrored = -2

func (o *OffsetRecord) mirrored() bool { return o.RetainMs == retainWhileMirrored }

// MirrorOffsets stores the offsets that groups of this shard committed at a mirror's source. Answered by OffsetsMirrored.
type MirrorOffsets struct {
	Ref core.RequestID
	// Topics limits the command: offsets of other topics are left alone.
	Topics map[string]bool
	// FollowedSince is when the mirror began to copy the offsets of each of those, in mono ns.
	FollowedSince map[string]int64
	Groups        []SourceGroup
	// Complete says that Groups lists every group of the shard that the mirror follows. Copied offsets of the others
	// start to expire. They are not deleted, because a group that the source's ACLs hide looks like a deleted one.
	Complete bool
	// Final says that the topics are about to become writable: their offsets are this cluster's own from now on.
	Final bool
	// Logged are the offsets that commit markers carried. The list is partial, so it removes nothing. It needs Final.
	Logged []SourceGroup
	// MinRevision is the highest revision in the commit markers, including those of offsets that were deleted since.
	MinRevision int64
	// Existing lists the topics of this cluster if a group is Deleted. Its offsets of any other topic would keep it alive.
	Existing map[core.TopicID]bool
	Move     Move
	// Unlimited says that the source holds its clients to a limit of its own, and tells them that the copy is complete.
	Unlimited bool
}

// SourceGroup holds all offsets that one group has at the source for the topics of the command.
type SourceGroup struct {
	Group   string
	Offsets []SourceOffset
	// HadConsumers says that its protocol type is consumer, by which tools tell it from offsets that were committed without members.
	HadConsumers bool
	Deleted      bool // the source has no such group
}

// SourceOffset is one offset of the source, already limited to the end of the local copy.
type SourceOffset struct {
	OffsetToCommit
	OffsetVersion
	// Fresh says that the mirror has not stored this value yet. Only a fresh value rewinds a commit made at this
	// cluster, so a group that has moved here is not pulled back each time it restarts.
	Fresh bool
	// Async says that consumers may start from the copy before the move, even if a transaction committed it.
	Async bool
	// Deferred says that the source has an offset that cannot be used yet; the stored one stays.
	Deferred bool
	// KeepUpTo is the highest stored offset that is still valid. It exceeds Offset while the high watermark lags behind
	// the log, as it does after a restart.
	KeepUpTo core.Offset
	// RejoinedAt is when the topic, once writable here, became a copy again, in Unix ms; 0: it never was writable. The
	// members from that time may have died with this site, so only a later commit protects a group from a rewind.
	RejoinedAt int64
}

// SkipReason says why offsets of a group were not stored.
type SkipReason int8

// The reasons for skipping a group.
const (
	SkippedLiveMembers SkipReason = iota + 1
	SkippedLocalCommit
	SkippedShardFull
	SkippedOpenTransaction
)

// OffsetsMirrored answers MirrorOffsets and TruncateOffsets.
type OffsetsMirrored struct {
	Ref     core.RequestID
	Skipped map[string]SkipReason // by group
}

// TruncateOffsets lowers every offset of a partition to End, where its log is about to be cut. Other records will take
// the place of the cut ones, and a group that stayed beyond End would skip them. Answered by OffsetsMirrored.
type TruncateOffsets struct {
	Ref       core.RequestID
	Topic     string
	Partition int32
	End       core.Offset
	// Deleted is set for a deleted topic, whose offsets are removed: a mirror can bring it back under the same id. Further
	// is the number of its other partitions.
	Deleted core.TopicID
	Further int32
	// KeepPending leaves the offsets of open transactions, and reports their groups as SkippedOpenTransaction. The caller
	// aborts those transactions, which have read records that are lost, and repeats the command without it.
	KeepPending bool
}

// ExportOffsets reads the committed offsets of many groups at once. Answered by OffsetsExported.
type ExportOffsets struct {
	Ref    core.RequestID
	Groups []string // nil: every group of the shard
}

// OffsetsExported answers ExportOffsets. A group that was named and does not exist is listed without offsets.
type OffsetsExported struct {
	Ref    core.RequestID
	Groups []ExportedGroup
}

// ExportedGroup is the committed state of one group.
type ExportedGroup struct {
	Group        string
	Offsets      []FetchedOffset // by topic and partition
	Versions     []OffsetVersion // of Offsets
	HasMembers   bool
	HadConsumers bool // see SourceGroup
	Deleted      bool
	// UnstableTopics have offsets in a transaction that has not ended.
	UnstableTopics []string
}

// ReplyTo names the request.
func (e OffsetsMirrored) ReplyTo() core.RequestID { return e.Ref }

// ReplyTo names the request.
func (e OffsetsExported) ReplyTo() core.RequestID { return e.Ref }

func (MirrorOffsets) isCommand()   {}
func (TruncateOffsets) isCommand() {}
func (ExportOffsets) isCommand()   {}
func (OffsetsMirrored) isEffect()  {}
func (OffsetsExported) isEffect()  {}

// offsetCopy is one MirrorOffsets decision in progress.
type offsetCopy struct {
	state   *State
	cmd     MirrorOffsets
	now     core.Now
	room    int64 // bytes that the shard may still grow by
	events  []Event
	skipped map[string]SkipReason
}

func (s *State) mirrorOffsets(cmd MirrorOffsets, now core.Now) outcome {
	c := offsetCopy{state: s, cmd: cmd, now: now, room: s.settings.MaxShardBytes - s.kept, skipped: map[string]SkipReason{}}
	if cmd.Move.Away && offsetsMoveWithTopics {
		for _, name := range cmd.Move.Groups {
			c.handOver(name)
		}
	}
	listed := map[string]bool{}
	for _, g := range cmd.Groups {
		listed[g.Group] = true
		c.copyGroup(g, true)
	}
	if cmd.Complete || cmd.Final {
		for _, name := range slices.Sorted(maps.Keys(s.groups)) {
			if !listed[name] {
				c.copyGroup(SourceGroup{Group: name}, false)
			}
		}
	}
	c.copyLogged()
	out := s.move(cmd.Move, now)
	out.Events = append(out.Events, c.events...)
	answer(&out, OffsetsMirrored{Ref: cmd.Ref, Skipped: c.skipped})
	return out
}

func (c *offsetCopy) copyGroup(g SourceGroup, atSource bool) {
	s := c.state
	local, overhead := s.groups[g.Group], int64(0)
	if local == nil {
		local, overhead = newCommitted(), groupBytes(g.Group)
	}
	members := s.current(g.Group, c.now.Mono)
	live := neverRewindLiveGroups && s.hasMembers(g.Group, members)
	subscribed, inTransaction := s.subscribed(g.Group, members), s.unstable(g.Group)
	lastHeard := s.lastHeard(g.Group, members, c.now)
	// Members that have been silent since before the copy began have probably moved to the source. They protect only what
	// the group has committed here (X19).
	inUse := func(topic string, ownCommit bool) bool {
		since, known := c.cmd.FollowedSince[topic]
		return live && subscribed(topic) && (ownCommit || !known || lastHeard >= since || !silentMembersBlockNoCopy)
	}
	stored, removed := OffsetsStored{Group: g.Group}, OffsetsRemoved{Group: g.Group}
	offered, written := map[position]bool{}, map[position]bool{}
	for _, o := range g.Offsets {
		at := position{o.Topic, o.Partition}
		offered[at] = true
		next := c.stamp(o.record(), !c.cmd.Final)
		old, exists := local.offsets[at]
		growth := overhead + next.bytes()
		if exists {
			growth -= old.bytes()
		}
		rewinds := exists && sameTopic(old.ID, next.ID) && next.Offset < old.Offset
		outdated := rewindAfterRejoin && rewinds && o.RejoinedAt > 0 && (old.mirrored() || old.CommittedAt <= o.RejoinedAt)
		switch {
		case o.Deferred, rewinds && old.Offset <= o.KeepUpTo:
		case exists && fetched(old) == fetched(next) && !c.newVersion(old, next) && (live || old.RetainMs == next.RetainMs):
		// The final copy does move a live group forward: after a quick failback its members are often only sessions
		// that have not timed out yet.
		case inUse(o.Topic, exists && sameTopic(old.ID, next.ID) && !old.mirrored()) && !outdated && (rewinds || !c.cmd.Final):
			c.skipped[g.Group] = SkippedLiveMembers
		case rewinds && !outdated && !old.mirrored() && !o.Fresh:
			c.skipped[g.Group] = SkippedLocalCommit
		case growth > 0 && growth > c.room && !c.cmd.Unlimited:
			c.skipped[g.Group] = SkippedShardFull
		default:
			c.room, overhead, written[at] = c.room-growth, 0, true
			stored.Offsets = append(stored.Offsets, next)
		}
	}
	for _, old := range local.sorted() {
		at := position{old.Topic, old.Partition}
		switch deletedTopic := !old.ID.IsZero() && !c.cmd.Existing[old.ID]; {
		case deletedTopic && g.Deleted && !live:
			removed.Positions = append(removed.Positions, PositionRecord{Topic: old.Topic, Partition: old.Partition})
		case !old.mirrored() || !c.cmd.Topics[old.Topic] || written[at] || inTransaction(at):
		case atSource && !offered[at] && !inUse(old.Topic, false):
			removed.Positions = append(removed.Positions, PositionRecord{Topic: old.Topic, Partition: old.Partition})
		case c.cmd.Final || !offered[at]:
			stored.Offsets = append(stored.Offsets, c.stamp(old, false))
		}
	}
	if len(stored.Offsets) > 0 {
		c.events = append(c.events, stored)
	}
	if len(removed.Positions) > 0 {
		c.events = append(c.events, removed)
	}
	idle := !s.hasMembers(g.Group, members) && len(members.pending) == 0 && s.pending[g.Group] == nil
	switch remaining := len(stored.Offsets) > 0 || len(removed.Positions) < len(local.offsets); {
	case !idle:
	case remaining && g.HadConsumers && local.protocolType == "" && local.consumers == nil:
		c.events = append(c.events, AssignmentCommitted{Group: g.Group, Generation: local.generation, ProtocolType: consumerType, Age: s.ageAt(c.now)})
	case !remaining && len(removed.Positions) > 0:
		// The source may have deleted the group, and would otherwise drop it at its next check of retention.
		c.events = append(c.events, MembershipChanged{Group: g.Group}, GroupDeleted{Group: g.Group})
	}
}

func (c *committed) hadConsumers() bool { return c.protocolType == consumerType || c.consumers != nil }

// stamp restarts the retention of an offset.
func (c *offsetCopy) stamp(o OffsetRecord, mirrored bool) OffsetRecord {
	o.CommittedAt, o.Age, o.RetainMs = c.now.Wall, c.state.ageAt(c.now), -1
	if mirrored {
		o.RetainMs = retainWhileMirrored
	} else if o.TransactionalOnceOwned && asyncCopyKeepsMark {
		o.Transactional, o.TransactionalOnceOwned = true, false
	}
	return o
}

func (s *State) hasMembers(group string, l *live) bool {
	return s.hasConsumers(group) || l.phase != Empty
}

// affectedBy returns the offsets that a truncation may lower. A copy that was moved aside has them under its former name.
func (c *committed) affectedBy(cut TruncateOffsets) (offsets []OffsetRecord) {
	if !cut.Deleted.IsZero() && core.IsOldCopy(cut.Topic) {
		for _, o := range c.offsets {
			if o.ID == cut.Deleted {
				offsets = append(offsets, o)
			}
		}
		return slices.SortedFunc(slices.Values(offsets), compareOffsets)
	}
	for partition := cut.Partition; partition <= cut.Partition+cut.Further; partition++ {
		if o, exists := c.offsets[position{cut.Topic, partition}]; exists {
			offsets = append(offsets, o)
		}
	}
	return offsets
}

func (s *State) truncateOffsets(c TruncateOffsets) (out outcome) {
	skipped := map[string]SkipReason{}
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		for _, o := range s.groups[name].affectedBy(c) {
			// A removal would also drop what a transaction holds for a new topic of that name.
			if at := (position{o.Topic, o.Partition}); !c.Deleted.IsZero() && o.ID == c.Deleted && !s.unstable(name)(at) {
				out.Events = append(out.Events, OffsetsRemoved{Group: name, Positions: []PositionRecord{{Topic: o.Topic, Partition: o.Partition}}})
			} else if o.Offset > c.End && (c.Deleted.IsZero() || o.ID == c.Deleted) && offsetsFollowTruncation {
				o.Offset, o.LeaderEpoch, o.Revision = c.End, core.NoEpoch, 0
				out.Events = append(out.Events, OffsetsStored{Group: name, Offsets: []OffsetRecord{o}})
			}
		}
		for _, pending := range s.pending[name].list() {
			if o := pending.Offset; o.Topic == c.Topic && o.Partition == c.Partition && o.Offset > c.End && c.Deleted.IsZero() && offsetsFollowTruncation {
				if c.KeepPending && cutAbortsItsReaders {
					skipped[name] = SkippedOpenTransaction
					continue
				}
				o.Offset, o.LeaderEpoch = c.End, core.NoEpoch
				out.Events = append(out.Events, TxnOffsetsStored{Group: name, ProducerID: pending.ProducerID, Offsets: []OffsetRecord{o}})
			}
		}
	}
	answer(&out, OffsetsMirrored{Ref: c.Ref, Skipped: skipped})
	return out
}

func (s *State) exportOffsets(c ExportOffsets, now core.Now) (out outcome) {
	names := c.Groups
	if names == nil {
		names = slices.Sorted(maps.Keys(s.groups))
	}
	reply := OffsetsExported{Ref: c.Ref}
	for _, name := range names {
		g := ExportedGroup{Group: name, HasMembers: s.hasMembers(name, s.current(name, now.Mono))}
		if local := s.groups[name]; local == nil {
			g.Deleted = true
		} else {
			g.HadConsumers = local.hadConsumers()
			for _, o := range local.sorted() {
				g.Offsets, g.Versions = append(g.Offsets, fetched(o)), append(g.Versions, OffsetVersion{o.Revision, o.Transactional || o.TransactionalOnceOwned})
			}
		}
		for _, pending := range s.pending[name].list() {
			g.UnstableTopics = append(g.UnstableTopics, pending.Offset.Topic)
		}
		slices.Sort(g.UnstableTopics)
		g.UnstableTopics = slices.Compact(g.UnstableTopics)
		reply.Groups = append(reply.Groups, g)
	}
	answer(&out, reply)
	return out
}
