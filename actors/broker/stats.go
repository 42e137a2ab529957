package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/histogram"
	"lockstep/actors/internal/stats"
)

// The names of this file are documented in package stats.
type (
	AckMode   stats.AckMode
	AckStage  stats.AckStage
	AckWait   stats.AckWait
	Elections stats.Elections
	MirrorLag stats.MirrorLag
)

const (
	AckLocal       = AckMode(stats.AckLocal)
	AckSync        = AckMode(stats.AckSync)
	AckReleased    = AckMode(stats.AckReleased)
	AckUnprotected = AckMode(stats.AckUnprotected)

	StageLeader         = AckStage(stats.StageLeader)
	StageISR            = AckStage(stats.StageISR)
	StageMirrors        = AckStage(stats.StageMirrors)
	StageTotal          = AckStage(stats.StageTotal)
	StageDestinationISR = AckStage(stats.StageDestinationISR)

	RejectedReleased        = stats.RejectedReleased
	RejectedFailing         = stats.RejectedFailing
	RejectedVersionMismatch = stats.RejectedVersionMismatch
)

func (c *Cluster) Acks(m AckMode) int64                   { return c.stats.Acks(stats.AckMode(m)) }
func (c *Cluster) AckStage(s AckStage) histogram.Snapshot { return c.stats.AckStage(stats.AckStage(s)) }

func (c *Cluster) Elections() Elections { return Elections(c.stats.Elections()) }

func (c *Cluster) AckWaits() []AckWait {
	return convert(c.stats.AckWaits(), func(w stats.AckWait) AckWait { return AckWait(w) })
}

func (c *Cluster) MirrorRejections(name core.MirrorName) map[string]int64 {
	return c.stats.MirrorRejections(name)
}

func (c *Cluster) MirrorLag(name core.MirrorName, id core.PartitionID) (MirrorLag, bool) {
	lag, ok := c.stats.MirrorLag(name, id)
	return MirrorLag(lag), ok
}

// String is the ledger's word.
func (m AckMode) String() string {
	return [...]string{"LOCAL", "SYNC", "RELEASED", "UNPROTECTED"}[m]
}

// String is the value of the metric's label.
func (s AckStage) String() string {
	return [...]string{"leader", "isr", "mirrors", "total", "destination_isr"}[s]
}

// AckModes are all modes.
func AckModes() []AckMode { return []AckMode{AckLocal, AckSync, AckReleased, AckUnprotected} }

// AckStages are all stages that a cluster measures.
func AckStages() []AckStage {
	return []AckStage{StageLeader, StageISR, StageMirrors, StageTotal, StageDestinationISR}
}

// MirrorFetchAge is the highest MirrorLag.AgeNs among a topic's partitions, or math.MaxInt64 if one has no lag yet.
func (c *Cluster) MirrorFetchAge(name core.MirrorName, topic core.TopicID, partitions int) int64 {
	return c.stats.MirrorFetchAge(name, topic, partitions)
}
