package orders

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// Local is what a destination adds to the commands of its mirrors.
type Local struct {
	Defaults mirror.Defaults
	Fresh    func() core.Incarnation // draws the incarnation of data that is begun or changed
	Topic    func(mirror.SourceTopic) mirror.LocalTopic
	Image    func() *image.Image // the newest one
}

// Fill puts in what the sender of a command left zero. The command that was given is not changed.
func (l Local) Fill(cmd mirror.Command) mirror.Command {
	switch m := cmd.(type) {
	case mirror.CreateMirror:
		m.Defaults = l.Defaults
		return m
	case mirror.StartTopics:
		m.Topics = l.topics(m.Topics)
		return m
	case mirror.ObserveSource:
		m.Topics = l.topics(m.Topics)
		return m
	case mirror.RegisterAnswered:
		l.fresh(&m.Fresh)
		return m
	case mirror.UnregisterAnswered:
		l.fresh(&m.Fresh)
		return m
	case mirror.SupersedeAnswered:
		l.fresh(&m.Fresh)
		return m
	case mirror.RecoverTopics:
		l.fresh(&m.Fresh)
		return m
	case mirror.ReportLocalLoss:
		l.fresh(&m.Fresh)
		return m
	case mirror.ReportEvidence:
		if m.Behind == nil || l.Image == nil {
			return cmd
		}
		short := *m.Behind
		p, known := l.Image().Partition(m.ID)
		short.Current = known && p.LeaderEpoch == short.LeaderEpoch
		l.fresh(&short.Fresh)
		m.Behind = &short
		return m
	case mirror.ReportSourceTopicGone:
		m.Deleted = m.Deleted && l.Image != nil && l.Image().Supports(image.FeatureLevel2)
		return m
	case mirror.ReportReset:
		l.fresh(&m.Fresh)
		return m
	default:
		return cmd
	}
}

func (l Local) topics(list []mirror.StartTopic) []mirror.StartTopic {
	filled := slices.Clone(list)
	for i := range filled {
		l.fresh(&filled[i].Fresh)
		if filled[i].Local == (mirror.LocalTopic{}) {
			filled[i].Local = l.Topic(filled[i].Source)
		}
	}
	return filled
}

func (l Local) fresh(i *core.Incarnation) {
	if *i == (core.Incarnation{}) {
		*i = l.Fresh()
	}
}

// LocalTopic is what stands in an image under a source topic's name, or else its id. records counts what the leader
// of a partition holds, -1 if there is none.
func LocalTopic(img *image.Image, source mirror.SourceTopic, records func(core.PartitionID) int64) mirror.LocalTopic {
	t, exists := img.TopicNamed(source.Name)
	if !exists {
		t, exists = img.Topic(source.ID)
	}
	local := mirror.LocalTopic{State: image.MirrorNone}
	id := source.ID
	if exists {
		id = t.ID
		local.Exists, local.ID, local.Name = true, t.ID, t.Name
		for i := range t.Partitions {
			n := records(core.PartitionID{Topic: t.ID, Index: int32(i)})
			local.Records, local.Offline = local.Records+max(n, 0), local.Offline || n < 0
		}
	}
	if m, mirrored := img.Mirrors[id]; mirrored {
		local.Mirror, local.State, local.Deleted = m.Mirror, m.State, m.Deleted
		local.Replaceable = exists && img.Topics[source.ID] == nil && m.State == image.MirrorMirroring && img.Supports(image.FeatureLevel2)
	}
	return local
}

// UnusedTopic returns another topic with a source topic's name, if it has never had a record and no mirror knows it.
// One that retention has emptied may still have producers. logEnd is -1 for a partition without a leader.
func UnusedTopic(img *image.Image, source mirror.SourceTopic, logEnd func(core.PartitionID) core.Offset) mirror.Leftover {
	t, exists := img.TopicNamed(source.Name)
	if !exists || img.Topics[source.ID] != nil || !isUnrelated(img, t) {
		return mirror.Leftover{}
	}
	for i := range t.Partitions {
		if logEnd(core.PartitionID{Topic: t.ID, Index: int32(i)}) != 0 {
			return mirror.Leftover{}
		}
	}
	return mirror.Leftover{Topic: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)), Epoch: t.Partitions[0].LeaderEpoch}
}

// isUnrelated reports whether a topic was never taken over here, and no mirror has copied it, has registered it or selects it.
func isUnrelated(img *image.Image, t *image.Topic) bool {
	_, copied := img.Mirrors[t.ID]
	_, registered := img.Sync[t.ID]
	selected := slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool { return p.Selector.Select(t.Name) != pattern.Skip })
	return len(t.Partitions) > 0 && t.Partitions[0].TakeoverEpoch <= 0 && !copied && !registered && !selected && img.Supports(image.FeatureLevel2)
}

// MissedDeletions tells a mirror of the stopped topics that were deleted just before a crash.
func MissedDeletions(img *image.Image, d mirror.Description) (list []mirror.LocalTopicDeleted) {
	for _, t := range d.Topics {
		if _, exists := img.Topic(t.Topic); !exists && t.Phase == mirror.Stopped && t.Created {
			list = append(list, mirror.LocalTopicDeleted{Topic: t.Topic, Name: t.Name})
		}
	}
	for _, f := range d.Former {
		if _, exists := img.Topic(f.Topic.Topic); !exists {
			list = append(list, mirror.LocalTopicDeleted{Topic: f.Topic.Topic, Name: f.Topic.Name})
		}
	}
	return list
}

// TopicMade tells a mirror what became of its order for a local topic. One that is there already under the very id is
// the one that was asked for before.
func TopicMade(topic core.TopicID, a controller.CreatedTopic) mirror.LocalTopicAnswered {
	told := mirror.LocalTopicAnswered{Topic: topic, Code: a.Code, Text: a.Text}
	if a.Code == perr.TopicAlreadyExists && a.Topic.ID == topic {
		told.Code = perr.None
	}
	return told
}

// KeepsName reports whether the topic that has a name will not give it up to the copy that a mirror wants to create.
// Only the copies of that mirror, and those of deleted topics, are moved aside.
func KeepsName(img *image.Image, holder, wanted core.TopicID) bool {
	held := img.Mirrors[holder]
	foreign := held.Mirror != img.Mirrors[wanted].Mirror && !held.Deleted
	return holder != wanted && img.Topics[holder] != nil && (foreign || Role(img, holder) == partition.Writable)
}

// EpochRaised tells a mirror of a leader epoch that it wanted higher.
func EpochRaised(id core.PartitionID, a controller.EpochRaised) mirror.EpochAnswered {
	return mirror.EpochAnswered{ID: id, Code: a.Code, Epoch: a.Epoch}
}

// Fenced tells a mirror where its mirroring of a partition ended. epoch is the leader's own.
func Fenced(id core.PartitionID, a partition.MirrorFenced, epoch core.LeaderEpoch) mirror.FenceAnswered {
	return mirror.FenceAnswered{ID: id, OK: a.OK, LME: a.LME, LEO: a.LEO, Epoch: epoch}
}

// RestoredTail finds the records that a log gave up in a rejoin and that a restore of the disks has brought back. The
// groups have since been given the source's offsets, which count other records, so they are lowered to from (R12).
func RestoredTail(r partition.Rejoin, p image.Partition, v *partition.View) (from core.Offset, found bool) {
	if !r.Pending(*v) || !partition.MayLackRecords(partition.NewestEpoch(v.Epochs), p.LastUnclean, false) || !groupsRereadRestoredTail {
		return 0, false
	}
	if r.End != core.Unknown {
		from = r.Shared(*v)
	}
	return from, from < v.LEO
}

// Returned lists the topics that mirrors have brought and that facts say are writable now: the ledger is told of them.
func Returned(img *image.Image, facts []image.Fact) (list []core.TopicID) {
	for _, f := range facts {
		if m, ok := f.(image.MirrorTopicChanged); ok && m.Topic.State == image.MirrorStopped {
			if _, exists := img.Topic(m.ID); exists {
				list = append(list, m.ID)
			}
		}
	}
	return list
}
