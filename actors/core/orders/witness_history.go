package orders

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
)

// WitnessHistory is the part of an entry by which the site's next run tells a restart from a restore (V20, V21).
type WitnessHistory struct {
	// Registered is the newest registration epoch that the site has issued. A standby must register before it can take over.
	Registered core.RegistrationEpoch `json:"registered,omitempty"`
	// RoleChanges is that of mirror.Pairing.
	RoleChanges int64 `json:"roleChanges,omitempty"`
	// Committed is the high watermark that moved last.
	Committed WitnessOffset `json:"committed,omitzero"`
	// Copied is the standby's log that moved last. It is set only while the source is silent.
	Copied WitnessCopy `json:"copied,omitzero"`
	// Deleted is the protected topic that was deleted last.
	Deleted core.TopicID `json:"deleted,omitzero"`
	// Behind is set while the site has less than an earlier run had. Rewound is set too if its journal is that old.
	Behind  bool `json:"behind,omitempty"`
	Rewound bool `json:"rewound,omitempty"`
	// Recovered is set for one timeout after a site that was behind, and not alone, has turned out to be the standby.
	Recovered bool `json:"recovered,omitempty"`
	// WasStandby is set too if it was the standby until the restore, and its journal is that of a writer.
	WasStandby bool `json:"wasStandby,omitempty"`
	// Changes is a durable count that rises within a second of each admin change or offset commit. LostChanges is set
	// while the site is behind because it has fewer, and only its standby has the rest.
	Changes     int64 `json:"changes,omitempty"`
	LostChanges bool  `json:"lostChanges,omitempty"`
	// StandbyDiverged is set, during LostChanges, once the standby has had records that this site lacks.
	StandbyDiverged bool `json:"standbyDiverged,omitempty"`
	// Switching is set at a source from the standby's first request for a switchover until the handover.
	// MayHaveHandedOver is set in a later run that has not heard from the standby: its journal may be a backup of that time.
	Switching         bool `json:"switching,omitempty"`
	MayHaveHandedOver bool `json:"mayHaveHandedOver,omitempty"`
	// TakesOver is set at a standby that may take over in spite of its Problem, because it has every acknowledged record.
	TakesOver bool `json:"takesOver,omitempty"`
}

// CopyIsReady reports whether nothing about a standby's own copy speaks against a takeover.
func (e WitnessEntry) CopyIsReady() bool { return e.Destination.Problem == "" || e.History.TakesOver }

// IsRestoredStandby reports whether a site looks like a writer only because of its backup. It has not taken over, and
// acknowledges nothing (V21).
func (e WitnessEntry) IsRestoredStandby() bool {
	return e.History.Behind && e.History.WasStandby && restoredStandbyIsReleased
}

// WitnessOffset is a position in a partition. The zero value stands for none.
type WitnessOffset struct {
	ID  core.PartitionID `json:"id"`
	End core.Offset      `json:"end"`
	// NextEpoch is the first leader epoch that has no record below End.
	NextEpoch core.LeaderEpoch `json:"nextEpoch"`
}

// CommittedIn is the high watermark of a leader's log.
func CommittedIn(id core.PartitionID, log partition.View) WitnessOffset {
	return WitnessOffset{ID: id, End: log.HW, NextEpoch: log.Epoch + 1}
}

// WitnessCopy is a standby's log, with the epochs of its source.
type WitnessCopy struct {
	Committed WitnessOffset `json:"committed"`
	// End and LastEpoch are those of the log. The source acknowledges a record before the standby hears that it is committed.
	End       core.Offset      `json:"end"`
	LastEpoch core.LeaderEpoch `json:"lastEpoch"`
}

// CopiedIn describes the log of a standby's leader.
func CopiedIn(id core.PartitionID, log partition.View) WitnessCopy {
	return WitnessCopy{Committed: WitnessOffset{ID: id, End: log.HW, NextEpoch: log.Adopted + 1}, End: log.LEO, LastEpoch: partition.NewestEpoch(log.Epochs)}
}

// IsAheadOf reports whether the source's leader has lost a record that was committed, or that it wrote itself (V21).
func (c WitnessCopy) IsAheadOf(log partition.View) bool {
	compared := WitnessHistory{Committed: c.Committed}
	compared.CompareLog(log)
	_, end := log.EndBefore(c.LastEpoch + 1)
	return compared.Behind || end < c.End && slices.Contains(log.WholeEpochs, c.LastEpoch)
}

// Resume lets a series that has not begun inherit the trust of the site's earlier run. own is the entry at the witness,
// and journal the one that the site would write now. If they disagree, the site or the witness was restored (V20).
func (s WitnessSeries) Resume(own, journal WitnessEntry) WitnessSeries {
	if s.Confirmed != 0 || s.Broken {
		return s
	}
	// The last claims before a crash may have missed the last beat. The first one after an outage is far ahead of the one before.
	newest := max(own.ClaimedMs, own.SourceWrittenMs) + journal.TimeoutMs
	// A registration may have missed the last beat too. A restored witness would have a lower count of beats.
	missedBeat := s.Counted && own.History.Registered < journal.History.Registered
	sameAge := (own.History.Registered == journal.History.Registered || missedBeat) && own.ClaimedMs <= journal.ClaimedMs && journal.ClaimedMs <= newest
	forgotten := own.Source.Alone && !journal.Source.Alone || own.Destination.Alone && !journal.Destination.Alone
	s.Resumed = (own.Trusts || !onlyTrustIsInherited) && (sameAge && !forgotten || !resumeNeedsSameHistory)
	return s
}

// Recall returns the history with which a run begins. e is the entry of the site's earlier run, and journal the one that
// it would write now (V21).
func (e WitnessEntry) Recall(journal WitnessEntry) WitnessHistory {
	h := e.History
	h.Rewound = h.Rewound || h.Registered > journal.History.Registered && olderJournalIsBehind
	// A site that has become the standby since an earlier restore has issued no registration that would show this one.
	// Its backup can also be from a time when it wrote some topics and copied the others.
	writes := journal.Destination.Alone || journal.Source.Writes && !e.Source.Writes && partialWriterWasStandby
	wasStandby := e.Run != "" && e.Destination.Follows() && writes && e.ClaimedMs > journal.ClaimedMs
	// A claim ends with its topic, so a site that took over after its last beat and deleted every topic has none.
	emptied := journal.ClaimedMs == 0 && e.Site == journal.Site && journal.History.RoleChanges == h.RoleChanges+1 && nextRoleIsNotBehind
	wasStandby = wasStandby && !emptied
	// Neither a registration nor a claim need have followed the rejoin.
	followedSince := journal.Destination.Alone && e.Site == journal.Site && h.RoleChanges > journal.History.RoleChanges && laterRoleIsBehind
	wasStandby = wasStandby || followedSince && e.Destination.Follows()
	// A switchover needs no witness, so the standby may never have written that it took over.
	forgotHandover := e.Source.Handover && !journal.Source.Handover && journal.Destination.Alone && e.Site == journal.Site &&
		h.RoleChanges == journal.History.RoleChanges && h.Registered == journal.History.Registered && forgottenHandoverIsBehind
	h.Behind = h.Behind || h.Rewound || followedSince || forgotHandover || wasStandby && olderJournalIsBehind
	h.WasStandby = h.WasStandby || wasStandby
	h.MayHaveHandedOver = h.MayHaveHandedOver || h.Switching && !journal.Source.Handover && switchoverMayHaveHappened
	return h
}

// CompareChanges finds a restore that only the metadata shows. earlier is the entry of the site's earlier run, and stored
// the count with which this one began.
func (h *WitnessHistory) CompareChanges(earlier WitnessEntry, stored int64) {
	if earlier.Source.IsSettled() && earlier.History.Changes > stored && lostChangesAreBehind {
		h.Behind, h.LostChanges = true, true
	}
}

// CompareLog finds a restore that is too recent to show in the journal. log is the leader's, of the partition of Committed.
func (h *WitnessHistory) CompareLog(log partition.View) {
	end := log.LEO
	if waitingRecordsDoNotCount {
		// A committed record was there at each later election, or is below this leader's high watermark. A restored site
		// may use an epoch again.
		_, elected := log.EndBefore(min(log.Epoch, h.Committed.NextEpoch))
		end = max(elected, log.HW)
	}
	h.Behind = h.Behind || end < h.Committed.End && shorterLogIsBehind
}

// MayRelease is false if the site would use offsets again that the standby has. It does not bind an operator.
func (h *WitnessHistory) MayRelease() bool { return !h.Behind || !behindSiteDoesNotRelease }

// InheritedBits are the alone bits that a site's earlier run left set. Its journal may come from a backup that is older
// than the decision, and the entry is then the only record of it (V18).
type InheritedBits struct{ source, destination bool }

// Keep sets those bits in next, until this run has had a report from the other site's mirror or a response to its own.
func (b *InheritedBits) Keep(own WitnessEntry, next *WitnessEntry, reported, responded bool) {
	if own.Run != "" && own.Run != next.Run && aloneOutlastsARestart {
		*b = InheritedBits{own.Source.Alone, own.Destination.Alone && !own.Destination.Diverged}
	}
	b.source, b.destination = b.source && !reported, b.destination && !responded
	if b.source && !next.Source.Alone {
		next.Source.Alone, next.Source.Problem = true, "it did so before it restarted or was restored, and has not heard from the mirror since"
	}
	next.Destination.Alone = next.Destination.Alone || b.destination
}

// Withholds reports whether a process that may run on a backup must refuse writes to a topic (V21).
func Withholds(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	return (WritesAlone(img, id, mirror) || WasLeftOut(img, id, mirror)) && unclearedSiteRefusesWrites
}

// IsStoppedAtStandby reports whether a standby has made a topic writable. The pair may have protected it again since a backup.
func IsStoppedAtStandby(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	own := img.Mirrors[id]
	return own.Mirror == mirror && own.State == image.MirrorStopped && IsUngated(img, id, mirror) && hasCopies(img, mirror)
}

// WasLeftOut reports whether the pair once protected a topic that its patterns no longer select. After the backup they
// may have selected it again, and the other site may have taken it over.
func WasLeftOut(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	return IsUngated(img, id, mirror) && slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return p.Key.Mirror == mirror && p.Witnessed && slices.Contains(img.Sync[id].Settled, p.Key)
	})
}

// MayHaveJoinedPair reports whether the pair could have begun to protect a topic that does not wait for it here. The
// pair itself may be newer than the backup. The other site takes over nothing from a standby.
func MayHaveJoinedPair(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	return IsUngated(img, id, mirror) && len(img.Awaited(id)) == 0 && !isWholeStandby(img, mirror) && unclearedSiteRefusesWrites
}

// WritesWithoutCopies reports whether the site copies nothing for the pair, and has an ungated topic that the pair may
// have. WritesAlone misses one that was stopped without a takeover, or created after one. It is false at an empty site,
// which must be able to get the users for --pair.
func WritesWithoutCopies(img *image.Image, mirror core.MirrorName) bool {
	for id := range img.Topics {
		if !img.Mirrors[id].Deleted && IsUngated(img, id, mirror) {
			return !hasCopies(img, mirror)
		}
	}
	return false
}

// isWholeStandby reports whether the site has copies, and a rejoin has left none of the pair's topics writable.
// A site that is behind cannot tell, because its backup may not show which topics are the pair's.
func isWholeStandby(img *image.Image, mirror core.MirrorName) bool {
	if !hasCopies(img, mirror) || img.Behind && behindSiteIsNoStandby {
		return false
	}
	for id := range img.Topics {
		if WritesAlone(img, id, mirror) && partialRejoinIsNoStandby {
			return false
		}
	}
	return true
}

// UnfollowedPeer returns the cluster whose mirror of this site has a witness, or else reporter, unless this site copies
// that cluster. At a wiped site, what that mirror has sent since is the only trace of the pair.
func UnfollowedPeer(img *image.Image, mirror core.MirrorName, reporter core.ClusterID) core.ClusterID {
	if hasCopies(img, mirror) {
		return ""
	}
	return cmp.Or(WitnessedPeer(img, mirror), reporter)
}

// WitnessedPeer returns the cluster whose mirror of this site has a witness, or "".
func WitnessedPeer(img *image.Image, mirror core.MirrorName) core.ClusterID {
	for _, p := range img.Patterns {
		if p.Key.Mirror == mirror && p.Witnessed {
			return p.Key.Cluster
		}
	}
	return ""
}

func hasCopies(img *image.Image, mirror core.MirrorName) bool {
	for _, own := range img.Mirrors {
		if own.Mirror == mirror && own.State == image.MirrorMirroring && !own.Deleted {
			return true
		}
	}
	return false
}

// IsUngated reports whether a topic is writable here, and its acknowledgements do not wait for the mirror.
func IsUngated(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	sync := img.Sync[id]
	return img.Topics[id] != nil && Role(img, id) == partition.Writable && !sync.Fence.Moved &&
		!slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return mirror.Covers(g.Key.Mirror) && !g.Leaving })
}

// WritesAlone reports whether this site would acknowledge a record of one of the pair's topics without the other site.
func WritesAlone(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	if !IsUngated(img, id, mirror) {
		return false
	}
	topic, sync, own := img.Topics[id], img.Sync[id], img.Mirrors[id]
	for _, p := range img.Patterns {
		switch {
		case p.Key.Mirror != mirror || !p.Witnessed:
		case len(p.Selector.Rules) > 0:
			return p.Selector.Select(topic.Name) == pattern.Sync && !slices.Contains(img.Awaited(id), p.Key)
		case slices.Contains(sync.Settled, p.Key), p.Exempt[id]: // the other site has ended its patterns, as it does when it takes over
			return true
		}
	}
	return mirror.Covers(own.Mirror) && own.Era > 0 // it was taken over here, and the other site does not follow yet
}

// HandoverStalls reports whether a standby will end by a failover the switchover that its source has committed, should
// the link stay down. The source must then not release the topics that it still has (V23).
func HandoverStalls(source, standby WitnessEntry) bool {
	ready := standby.Trusts && !standby.Destination.Alone && standby.CopyIsReady()
	return source.Source.Handover && standby.Destination.Handover && ready && !source.Source.Alone && source.Source.Patterns == standby.Destination.Patterns
}
