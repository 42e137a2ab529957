package orders

import (
	"cmp"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

// WitnessEntry is what one site of a pair keeps at the witness. The zero value stands for a missing entry.
type WitnessEntry struct {
	WitnessBeat
	// Beats counts the writes of all the site's runs. Older releases have none.
	Beats int64 `json:"beats,omitempty"`
	// Site and Peer are the random ids of the writer and of the site that it knows as its peer. Older releases have none.
	Site string `json:"site,omitempty"`
	Peer string `json:"peer,omitempty"`
	// AdmittedRun is the running copy of the other site that the writer, as its source, admitted last (C16).
	AdmittedRun string `json:"admittedRun,omitempty"`
	// Replaced is the last beat of another run of this site that the writer overwrote.
	Replaced WitnessBeat `json:"replaced,omitzero"`
	// PeerTurnedOff is the other site's last beat, if that has since said that it acknowledges records without its witness.
	PeerTurnedOff WitnessBeat `json:"peerTurnedOff,omitzero"`
	// Source and Destination describe the site in its two possible roles.
	Source      WitnessClaim `json:"source"`
	Destination WitnessClaim `json:"destination"`
	// ClaimedMs is the newest T in the site's journal, and Restored is set while that is older than it once was.
	ClaimedMs int64 `json:"claimedMs"`
	Restored  bool  `json:"restored"`
	// WrittenMs is the site's clock, and SourceWrittenMs that of the entry which a standby has read from its source.
	WrittenMs       int64 `json:"writtenMs,omitempty"`
	SourceWrittenMs int64 `json:"sourceWrittenMs,omitempty"`
	// Trusts is set if the site may decide automatically. Status and the site's next run read it.
	Trusts    bool  `json:"trusts"`
	TimeoutMs int64 `json:"timeoutMs"`
	// Fitness is zero in the entry of an older release.
	Fitness WitnessFitness `json:"fitness,omitzero"`
	History WitnessHistory `json:"history,omitzero"`
}

// WitnessBeat identifies one write.
type WitnessBeat struct {
	Run  string `json:"run"` // random, drawn at each start and by each new controller
	Beat int64  `json:"beat"`
}

// WitnessClaim describes a site in one role.
type WitnessClaim struct {
	// Alone is set if the site acknowledges, or is about to acknowledge, records without the other (V2, V3).
	Alone bool `json:"alone"`
	// Diverged is set if a destination is alone only because its source has lost records.
	Diverged bool `json:"diverged,omitempty"`
	// Ahead is set if a destination has a topic, or records of one, that its source has lost. Only status reads it.
	Ahead bool `json:"ahead,omitempty"`
	// Undeleted is set while a destination sees a topic at its source whose deletion that has confirmed (V46).
	Undeleted bool `json:"undeleted,omitempty"`
	// OutdatedMs is the WrittenMs of the newest entry of the source that a destination has read while it was alone or
	// demoted. That entry says nothing of what the source has acknowledged without it (V8).
	OutdatedMs int64 `json:"outdatedMs,omitempty"`
	// Handover is set if a source has handed a topic over, or a destination awaits the outcome of a switchover.
	Handover bool `json:"handover,omitempty"`
	// SwitchedOver names a topic that a destination has taken over in a switchover that has left others at the source (V24).
	SwitchedOver string `json:"switchedOver,omitempty"`
	// SwitchedTopics counts the selected topics that a source has handed over. At a destination it counts those that are
	// the cause of Writes, and is 0 unless a switchover has brought them all.
	SwitchedTopics int `json:"switchedTopics,omitempty"`
	// AloneFirst is set if a source was alone when its destination last followed it. FailedOver is set if
	// a destination serves the clients after a failover, and its source does not follow it yet (V15, V25).
	AloneFirst bool `json:"aloneFirst,omitempty"`
	FailedOver bool `json:"failedOver,omitempty"`
	// WasAlone is set if an earlier run of a source was alone, until the standby has confirmed every log or the site has only copies (V18).
	WasAlone bool `json:"wasAlone,omitempty"`
	// Empty is set if a source has no topic that the mirror selects or has registered.
	Empty bool `json:"empty,omitempty"`
	// Writes is set if a source has a topic of the pair that accepts records without the other site (V26).
	// A destination sets it if it has only patterns, and takes the writes of a topic, or if they select one that it took over (V3).
	Writes bool `json:"writes,omitempty"`
	// TakesOverBy names a mirror, from the decision to take the pair's topics over by it until the site no longer
	// serves them alone (V26).
	TakesOverBy core.MirrorName `json:"takesOverBy,omitempty"`
	// Closed says why a source's service listener is closed for one of its topics. Only status reads it.
	Closed string `json:"closed,omitempty"`
	// Unselected names a topic that waits for the mirror although its patterns leave it out, so the standby may lack it (C18).
	Unselected string `json:"unselected,omitempty"`
	// Stopped names a topic that a stop has made writable at a destination. Only status reads it.
	Stopped string `json:"stopped,omitempty"`
	// StopMayBeUndone is set while a restored destination doubts that stop. Only the site's next run reads it (V21).
	StopMayBeUndone bool `json:"stopMayBeUndone,omitempty"`
	// TookOverEmpty is set from a destination's failover without topics until the other site follows it (V44).
	TookOverEmpty bool `json:"tookOverEmpty,omitempty"`
	// FollowedFirst is set if a destination without topics followed the other site while that did not follow it (V44).
	FollowedFirst bool `json:"followedFirst,omitempty"`
	// Settled is set if a source's standby has confirmed all that the source acknowledged alone, and admin changes wait for it (V41).
	Settled bool `json:"settled,omitempty"`
	// Settling is set if a source is alone only because that confirmation is missing: every topic waits for the standby again.
	Settling bool `json:"settling,omitempty"`
	// Unconfirmed is set from the time that a site has no SYNC pattern or is alone, until its standby has confirmed. Only the
	// site's next run reads it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// SettledBefore is set if a source would be settled but for a restart of its standby.
	SettledBefore bool `json:"settledBefore,omitempty"`
	// Patterns is the digest of the mirror's patterns as the site knows them.
	Patterns string `json:"patterns"`
	// Defaults is the digest of the topic defaults in a source's flags, which a restart changes without an admin request (V41).
	Defaults string `json:"defaults,omitempty"`
	// Problem says why a source is alone, or why a destination is not ready to fail over.
	Problem string `json:"problem,omitempty"`
}

// IsSettled reports whether everything that a source has acknowledged, be it a record or an admin change, is at its standby.
func (c WitnessClaim) IsSettled() bool { return c.Settled && !c.Alone }

// Follows reports whether a destination mirrors the other site.
func (c WitnessClaim) Follows() bool { return !c.Alone || c.Diverged }

// SourceClaim says whether this cluster acknowledges records that the mirror should have, without waiting for it (V2).
func SourceClaim(img *image.Image, ledger registration.Ledger, key core.MirrorKey) WitnessClaim {
	patterns := img.PatternsOf(key)
	claim := WitnessClaim{Patterns: patterns.Selector.Digest()}
	if patterns.Released && releasedPatternsAreAlone {
		claim.Alone, claim.Problem = true, "the mirror was released, and has not become SYNC again"
		return claim
	}
	var first, moved string
	claim.Empty = true
	followed := len(patterns.Selector.Patterns(pattern.Sync)) > 0
	for id, t := range img.Topics {
		entry, known := ledger.Look(key, id)
		claim.Empty = claim.Empty && (img.Mirrors[id].Deleted || entry.Epoch == 0 && patterns.Selector.Select(t.Name) == pattern.Skip)
		if fence := img.Sync[id].Fence; fence.Moved && fence.By == key {
			if claim.Handover = true; patterns.Selector.Select(t.Name) != pattern.Skip {
				claim.SwitchedTopics++
			}
		}
		if known && writtenElsewhere(img, id, entry, key) && patterns.Selector.Select(t.Name) == pattern.Sync {
			moved = min(cmp.Or(moved, t.Name), t.Name)
		}
		if followed && entry.Epoch != 0 && !img.Sync[id].Fence.Moved && patterns.Selector.Select(t.Name) != pattern.Sync && gatedTopicsMustBeSelected {
			claim.Unselected = min(cmp.Or(claim.Unselected, t.Name), t.Name)
		}
		if entry.Epoch != 0 || patterns.Selector.Select(t.Name) != pattern.Sync {
			continue
		}
		closed := Role(img, id) != partition.Writable || img.Sync[id].Fence.Moved || slices.Contains(img.Awaited(id), key)
		if !closed && ungatedTopicsAreAlone {
			first = min(cmp.Or(first, t.Name), t.Name)
		}
	}
	if first != "" {
		claim.Alone, claim.Problem = true, fmt.Sprintf("topic %q accepts writes without waiting for the mirror: if it does not become SYNC, see --describe at the destination, or run clusterctl mirrors --pair", first)
	}
	if moved != "" {
		claim.Alone, claim.Problem = true, fmt.Sprintf("topic %q has moved to a third cluster, which does not wait for the mirror: move it back, or exclude it from the mirror", moved)
	}
	return claim
}

// writtenElsewhere reports whether a third cluster takes the writes of a topic. The mirror may not have heard of that,
// nor of a release before it.
func writtenElsewhere(img *image.Image, id core.TopicID, entry registration.LedgerEntry, key core.MirrorKey) bool {
	if Role(img, id) != partition.Writable {
		copied := img.Mirrors[id] // nobody writes a topic that the third cluster has deleted
		return entry.Epoch == 0 && !key.Mirror.Covers(copied.Mirror) && !copied.Deleted && thirdWriterIsAlone
	}
	fence := img.Sync[id].Fence
	return fence.Moved && fence.By.Cluster != key.Cluster && thirdWriterIsAlone
}

// IsPeerOf reports whether the entry is known to come from the other site of a pair (V17).
func (e WitnessEntry) IsPeerOf(p mirror.Pairing) bool {
	switch {
	case !onlyOwnPairIsEvidence, e.Site != "" && e.Site == p.Peer, e.Peer != "" && e.Peer == p.Site:
		return true
	default:
		// A peer that has just been upgraded writes its id before either site has learned the other's.
		return p.PeerUnnamed && e.Peer == ""
	}
}

// IsOf reports whether the entry comes from the site itself, or from a copy of it (V17).
func (e WitnessEntry) IsOf(p mirror.Pairing) bool {
	return e.Site == p.Site || e.Site == "" && p.PeerUnnamed || !keepOtherPairsEntry
}

// AdmitsAnotherCopy reports whether a source's entry names a copy of the destination that is not in this one's history.
// That copy may have confirmed records that this one lacks (C16).
func (e WitnessEntry) AdmitsAnotherCopy(p mirror.Pairing) bool {
	return e.AdmittedRun != "" && p.Site != "" && !slices.Contains(p.Runs, e.AdmittedRun) && displacedStandbyStays
}

// WitnessSeries is a site's memory of its unbroken series of beats. It detects a witness that has lost writes (V4).
//
// For each beat, call Read with the site's entry, write the entry that Next numbers on the condition that Unchanged
// holds, and call Confirm if the witness reports success.
type WitnessSeries struct {
	Sent        WitnessBeat // the newest write that was attempted
	Confirmed   int64       // the newest beat of the series that the witness confirmed; 0 if there is no series
	PeerAtStart WitnessBeat // the other site's beat when the series began
	Broken      bool        // the witness has lost a beat of this run
	Resumed     bool        // it continues the series of the site's earlier run
	Counted     bool        // the entry that it found has all the beats that the site has stored
}

// Read ends the series if the witness no longer has its newest confirmed beat, or a later one. A copy of the site that
// has overwritten that beat names it, which shows that the witness had not lost it.
func (s WitnessSeries) Read(own WitnessEntry) WitnessSeries {
	current := func(b WitnessBeat) bool { return b.Run == s.Sent.Run && b.Beat >= s.Confirmed }
	if !current(own.WitnessBeat) && (!current(own.Replaced) || !overwrittenBeatIsNotLost) && lostBeatEndsTrust {
		s.Broken, s.Confirmed, s.Resumed = s.Broken || s.Confirmed != 0, 0, false
	}
	return s
}

// Next numbers the next write.
func (s WitnessSeries) Next() WitnessSeries {
	s.Sent.Beat++
	return s
}

// Confirm notes that the newest write succeeded while the other site's entry was peer.
func (s WitnessSeries) Confirm(peer WitnessEntry) WitnessSeries {
	if s.Confirmed == 0 {
		s.PeerAtStart = peer.WitnessBeat
	}
	s.Confirmed = s.Sent.Beat
	return s
}

// Trusts reports whether the other site wrote peer during this series or the one that it continues, so that it cannot be
// a stale entry from a backup.
func (s WitnessSeries) Trusts(peer WitnessEntry) bool {
	return s.Resumed && peer.Run != "" || s.Saw(peer)
}

// Saw reports whether the other site wrote peer during this series.
func (s WitnessSeries) Saw(peer WitnessEntry) bool {
	return s.Confirmed != 0 && peer.Run != "" && (peer.WitnessBeat != s.PeerAtStart || !trustNeedsPeerBeat)
}

// Unchanged says which of the two entries a write requires to be as they were read.
func (WitnessSeries) Unchanged() (own, peer bool) { return true, witnessComparesBoth }

// MayAct reports whether the newest write entitles the site to the decision that it announced (V5).
func (s WitnessSeries) MayAct() bool { return s.Confirmed == s.Sent.Beat || !actOnlyWhenConfirmed }

// WitnessView is what a site has read in one beat.
type WitnessView struct {
	Series    WitnessSeries // after Read
	Own, Peer WitnessEntry
	// HandedOver is SwitchedTopics by the site's journal, which has fewer than Own after a restore.
	HandedOver int
}

// Restored reports whether the site has started on a journal from before its last entry. Such a site may lack acknowledged
// records until it has heard from its source (V8). If neither site has a topic, the source's next beat says as much.
func (v WitnessView) Restored(claimedMs int64, heard bool) bool {
	wentBack := v.Own.Run != v.Series.Sent.Run && v.Own.ClaimedMs > claimedMs
	return (wentBack || v.Own.Restored) && !heard && witnessRemembersClaim
}

// Outdated returns the OutdatedMs of the site's next entry, and whether the source has yet to replace that entry. A source
// that is alone or behind says so itself, and release 0.3 states no time.
func (v WitnessView) Outdated(m mirror.BeatBegun) (writtenMs int64, stillThere bool) {
	if m.Alone || m.Recovering {
		return v.Peer.WrittenMs, false
	}
	writtenMs = v.Own.Destination.OutdatedMs
	return writtenMs, writtenMs != 0 && writtenMs == v.Peer.WrittenMs && !v.Peer.Source.Alone && !v.Peer.History.Behind && loneTimeOutdatesSourceEntry
}

// RefuseRelease says why the site may not announce a release, or returns "".
func (v WitnessView) RefuseRelease(automatic bool) string {
	if (v.Peer.Destination.Alone || v.StandbyWrites()) && !v.Peer.IsRestoredStandby() && onlyOneSiteAlone {
		return "the destination has taken over, does not mirror this site, or has records that this site has lost"
	}
	return v.distrust(automatic)
}

// StandbyWrites reports whether the standby takes the writes of a topic that this site has not handed over to it. A
// release does not reopen one that it has.
func (v WitnessView) StandbyWrites() bool {
	standby := v.Peer.Destination
	handedOver := standby.SwitchedTopics > 0 && standby.SwitchedTopics <= v.HandedOver && knownHandoverAllowsRelease
	return standby.Writes && !handedOver
}

// RefuseFailover says why the site may not announce a failover, or returns "". patterns is the digest of its mirror's.
func (v WitnessView) RefuseFailover(automatic bool, patterns string) string {
	if v.Peer.Source.Alone && onlyOneSiteAlone {
		return fmt.Sprintf("the source acknowledges records alone (%s)", cmp.Or(v.Peer.Source.Problem, "it has released the mirror"))
	}
	if text := v.distrust(automatic); text != "" {
		return text
	}
	if v.Peer.Source.Patterns != patterns && sourceJudgedSamePatterns {
		return "the source has not written to the witness since the mirror's patterns changed"
	}
	return ""
}

func (v WitnessView) distrust(automatic bool) string {
	switch {
	case v.Own.Run == "" || v.Peer.Run == "":
		return "the witness lacks the entry of one site"
	case v.Series.Broken && !v.Series.Trusts(v.Peer) && lostBeatWarnsOperator:
		return "the witness has lost data, and the other site has not written to it since"
	case automatic && !v.Series.Trusts(v.Peer):
		return "the other site has not written to the witness since this site, its controller or the witness started afresh"
	}
	return ""
}
