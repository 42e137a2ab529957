package image

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
)

// A feature level stands for the control events and messages that a release added and that older nodes cannot read.
const (
	FeatureLevel2      = 2
	FeatureLevel3      = 3
	NewestFeatureLevel = FeatureLevel3
)

// Supports reports whether every node of the site, running or not, can read the events and messages of a feature level.
// Once true it stays true, because the site then refuses older nodes. It is false until the first facts have arrived.
func (i *Image) Supports(level int32) bool { return i.FeatureLevel >= level }

// CarriesTransactions reports whether a topic's log names its transactions for a SYNC mirror. A peer that implements only
// the draft could not use that. A topic that this cluster has taken over does so too, because a failback follows within
// moments of becoming SYNC.
func (i *Image) CarriesTransactions(topic core.TopicID) bool {
	m := i.Mirrors[topic]
	return i.MirrorsTransactions(topic) || i.Supports(FeatureLevel2) && m.State == MirrorStopped && m.Era > 0
}

// MirrorsTransactions reports whether a SYNC mirror has a topic's transactions by the time they are acknowledged.
func (i *Image) MirrorsTransactions(topic core.TopicID) bool {
	return i.Supports(FeatureLevel2) && (slices.ContainsFunc(i.Sync[topic].Gates, func(g Gate) bool { return !g.Plain }) || len(i.Awaited(topic)) > 0)
}

// NamesProducers reports whether new producer epochs are written to a topic. That includes one whose SYNC mirror is released
// or still catching up, which then has them by the time it is SYNC.
func (i *Image) NamesProducers(id core.TopicID) bool {
	topic := i.Topics[id]
	if topic == nil || i.IsCopy(id) || i.Sync[id].Fence.Moved || !i.Supports(FeatureLevel2) {
		return false
	}
	return i.CarriesTransactions(id) || slices.ContainsFunc(i.Patterns, func(p MirrorPatterns) bool { return p.Selector.Select(topic.Name) == pattern.Sync })
}

// IsCopy reports whether a mirror keeps the topic read-only here.
func (i *Image) IsCopy(id core.TopicID) bool {
	m, mirrored := i.Mirrors[id]
	return mirrored && m.State != MirrorStopped
}

// AwaitsRejoin reports whether this cluster has taken a topic over, and no SYNC mirror reads its transactions yet.
func (i *Image) AwaitsRejoin(topic core.TopicID) bool {
	return i.CarriesTransactions(topic) && !i.MirrorsTransactions(topic)
}

// HandsOver reports whether the writes of a topic are moving to another cluster, or have moved.
func (i *Image) HandsOver(topic core.TopicID) bool { return i.Sync[topic].Fence.Number != 0 }
