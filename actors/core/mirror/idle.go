package mirror

import "lockstep/actors/core"

// ReportIdle says that the source has checked some partitions of a topic and found each as it last described it.
// It renews their lag and their claim. It never arms a partition or clears a failure.
type ReportIdle struct {
	Topic      core.TopicID
	Session    core.MirrorSession
	Asked      int64 // mono ns when the answered request was sent
	Partitions []IdlePartition
	// Evidence is about another partition of the topic and was composed before the check. It is zero for async reads.
	Evidence ReportEvidence
}

// IdlePartition is a partition of ReportIdle, with the source epoch in which it is read.
type IdlePartition struct {
	Index       int32
	SourceEpoch core.LeaderEpoch
}

// IdleRenewed is the volatile event of a ReportIdle.
type IdleRenewed struct {
	Topic    core.TopicID
	Fetched  []int32 // partitions whose last progress is still current
	Gated    []int32 // partitions for which Evidence holds as well
	Evidence ReportEvidence
	Asked    int64
	At       core.Now
}

func (ReportIdle) isCommand()             {}
func (IdleRenewed) isEvent()              {}
func (IdleRenewed) isVolatile()           {}
func (e IdleRenewed) topic() core.TopicID { return e.Topic }

func (s *State) decideIdle(now core.Now, c ReportIdle) outcome {
	t := s.topics[c.Topic]
	if t == nil || c.Session != t.Session {
		return outcome{}
	}
	e, n := c.Evidence, len(c.Partitions)
	// T must not move while the source has partitions that this topic lacks.
	claims := (t.phase() == Arming || t.phase() == Sync) && e.Epoch != 0 && (e.Epoch == t.Epoch || !ownRegistrationOnly) &&
		(int(e.Partitions) <= len(t.Partitions) || !countBeforeClaim)
	w := s.turn(now, t)
	ev := IdleRenewed{Topic: t.Topic, Fetched: make([]int32, 0, n), Gated: make([]int32, 0, n), Evidence: e, Asked: c.Asked, At: now}
	for _, idle := range c.Partitions {
		if idle.Index < 0 || int(idle.Index) >= len(t.Partitions) {
			continue
		}
		p, l := &t.Partitions[idle.Index], &t.live[idle.Index]
		// Async reads leave a refused registration on record, and the topic needs them fresh to register again.
		reading := l.failures == 0 || l.refusedAt != 0 && l.failedAt == 0 && !l.progress.Sync
		if l.at != 0 && reading && l.progress.Session == c.Session && l.progress.SourceEpoch == idle.SourceEpoch {
			w.checkTombstones(l.progress)
			ev.Fetched = append(ev.Fetched, idle.Index)
		}
		if claims && (p.Armed && p.GatedIn == idle.SourceEpoch || !renewOnlyGated) {
			ev.Gated = append(ev.Gated, idle.Index)
		}
	}
	return w.endWith(ev)
}

func (t *topic) renew(ev IdleRenewed) {
	for _, i := range ev.Fetched {
		l := &t.live[i]
		l.progress.Asked = ev.Asked
		l.progressed(ProgressReported{Report: l.progress, At: ev.At.Mono, AtWall: ev.At.Wall})
	}
	sentWall := ev.At.Wall - (ev.At.Mono-ev.Evidence.Sent)/1e6
	for _, i := range ev.Gated {
		t.live[i].extendClaim(&ev.Evidence, sentWall, ev.At.Mono)
	}
}
