package witness

import (
	"cmp"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

// A site compares its journal and its logs with the entry of its earlier run. If they agree, it has only restarted, and
// goes on deciding (V20). If it has less, it was restored, and leaves the writes to the other site (V21, V22).

const (
	uncheckedText = "has not read the witness since it started, and acknowledges nothing alone before it knows that it was not restored"
	behindText    = "was restored from a backup or has lost records, and acknowledges nothing alone"
	// followedBeats is how long the other site must follow a restored one without finding records missing.
	followedBeats = 3
	// armingPatience bounds how long a source that starts waits for the standby to confirm every log.
	armingPatience = 2500 * time.Millisecond
)

// history is the loop's memory of the comparison.
type history struct {
	orders.WitnessHistory        // Registered is that of the earlier run while Rewound is set
	site                  string // the id under which the comparison was made
	compared              bool
	comparedWithStandby   bool
	began                 time.Time // of the comparison
	recoveredAt           time.Time // see orders.WitnessHistory.Recovered
	pending               bool      // Committed is the earlier run's, and its partition has had no leader yet
	// awaitsPeer is set if the site writes alone, and its entry is lost or is that of a standby. Only the other site's
	// entry then tells a restore from a takeover just before the restart.
	awaitsPeer bool
	// outlived is set if the site's key has a later entry of this site, from a mirror that was created after the backup.
	// outlivedAsStandby is set too if that entry is a standby's.
	outlived, outlivedAsStandby bool
	// peerTookOver is the other site's own word, which is kept because asking can take a quarter of the timeout.
	peerTookOver bool
	// claim is the earlier run's as a source. It holds while this one has acknowledged nothing.
	claim      orders.WitnessClaim
	served     bool
	released   core.ReleaseNumber // the newest release when the site was found behind
	overridden bool               // an operator has released the mirror since, which no topic may show
	wasReady   bool               // the earlier run would have taken over
	followed   int                // beats
	inOldMove  bool               // it is completing the takeover of its backup, and so is no standby
	follows    bool               // the site has been the standby since it was found behind
	knowsGates bool               // see unknownGate
	confirmed  bool               // a ready standby has confirmed every log of this source

	peerBeats  int       // new ones that this run has seen
	lostSince  time.Time // since when the source has been known to lack records
	watermarks map[core.PartitionID]core.Offset

	found *core.RegistrationEpoch // the newest in the journal when this run first read it
}

// keepsClaim reports whether the site was restored and has acknowledged nothing since.
// A backup that only its logs reveal may also be from a time when the site was alone, which a settled claim disproves.
func (h *history) keepsClaim() bool {
	return !h.served && (h.Rewound || h.Behind && h.claim.IsSettled() && settledClaimOutlastsBackup)
}

// noteJournal runs before the witness has responded too.
func (l *loop) noteJournal() {
	if l.history.found == nil {
		l.history.found = new(l.Site.Registrations().LastEpoch)
	}
}

// beforeThisRun takes back the registrations that this run made while it could not reach the witness. An entry that
// lacks only those is no sign of a restored witness (V20).
func (h *history) beforeThisRun(journal, own orders.WitnessEntry) orders.WitnessEntry {
	if h.found != nil && own.History.Registered == *h.found {
		journal.History.Registered = *h.found
	}
	return journal
}

// setDoubt keeps the site from reporting that it is in contact, or with "" lets it.
func (l *loop) setDoubt(doubt string) {
	l.history.served = l.history.served || doubt == ""
	l.locked(func() {
		if doubt != l.doubt {
			shell.Signal(l.doubtChanged)
		}
		l.doubt = doubt
	})
}

// compareHistory completes an observation with the outcome of the comparison.
func (l *loop) compareHistory(b *observation, key core.MirrorKey) {
	h, own, img := &l.history, l.ownEntry(*b), l.Site.Newest()
	registered, wasBehind := l.Site.Registrations().LastEpoch, h.Behind
	b.next.History.Registered, b.next.History.RoleChanges = registered, l.pairing.RoleChanges
	if l.series = l.series.Recount(own, b.storedBeats).Resume(own, h.beforeThisRun(b.next, own)); l.series.Confirmed == 0 {
		h.wasReady = own.CopyIsReady()
	}
	b.next.Trusts, b.next.Beats = l.series.Trusts(b.peer.WitnessEntry), l.view(*b).NextCount(b.storedBeats)

	if h.Behind && h.site != l.pairing.Site && routing.HasWritableTopic(l.Mirror, img, l.Site.Registrations()) && behindOutlastsMirror {
		h.site = l.pairing.Site // the mirror was created again between two beats
	}
	if !h.compared || h.site != l.pairing.Site {
		h.WitnessHistory, h.site, h.compared, h.claim = own.Recall(b.next), l.pairing.Site, true, own.Source
		undeleted := !h.Deleted.IsZero() && l.gates(img, h.Deleted) && undeletedTopicIsBehind
		lostChanges := h.outlived || l.isWipedSource(*b)
		h.Behind, h.began, h.pending = h.Behind || undeleted || lostChanges, l.env.Now(), true
		h.WasStandby = h.WasStandby || h.outlived && h.outlivedAsStandby && laterEntryShowsStandby
		h.LostChanges, h.outlived, l.unpaired.wasSource = h.LostChanges || lostChanges, false, false
		if !h.served {
			h.CompareChanges(own, b.changesAtStart)
			h.inOldMove = l.forgotTakeover(img, b.mirror, l.openingTopics(img))
			h.Behind = h.Behind || h.inOldMove || b.forgotStandby(own, img, key) || l.forgotTakeover(img, b.mirror, l.loneTopics(img))
		}
		lost, wasStandby := own.Run == "" && (l.pairing.Peer != "" || l.pairing.PeerUnnamed), own.Run != "" && !own.Destination.Alone && b.mirror.Alone
		h.awaitsPeer = (lost || wasStandby) && len(l.loneTopics(img)) > 0 && laterStandbyTakesPrecedence
	}
	if h.awaitsPeer && b.peer.Run != "" {
		h.awaitsPeer, h.Behind = false, h.Behind || b.peerWritesSince()
	}
	if h.pending {
		l.compareLogs(img)
	}
	// Only the standby knows of a loss that is newer than the last beat.
	l.compareWithStandby(*b, own)
	undeleted := b.peer.Destination.Undeleted && l.env.Since(h.began) < mirror.RestorePatience*b.mirror.Timeout && undeletedTopicIsBehind
	h.Behind = h.Behind || (b.standbyHasDiverged() || undeleted) && b.peer.WitnessBeat != l.peerBeat && !b.next.Source.Alone || l.lacksCopied(*b, img)
	switch {
	case !h.Behind:
	case !wasBehind:
		h.released, h.overridden = l.newestRelease(key), false
		l.Log.Warn("this site "+behindText+", until it is the standby or the standby has confirmed its logs", "mirror", string(l.Mirror))
	case l.caughtUp(*b, img, key):
		l.Log.Info("this site has recovered from its restore", "mirror", string(l.Mirror))
		h.recoveredAt = l.env.Now()
		h.Behind, h.Rewound, h.WasStandby, h.follows, h.followed, h.pending = false, false, false, false, 0, false
	}
	if (h.Behind || b.next.Restored) && !b.mirror.Alone && !b.peer.History.Behind && l.Metadata != nil {
		l.Metadata.NoteRestore()
	}
	h.WasStandby = h.WasStandby && (b.mirror.Alone || b.next.Destination.Writes || b.next.Source.Writes) // once it follows again, a takeover is a real one
	l.watchChanges(*b)
	l.watchSwitchover(*b, img, key)
	if !h.Rewound {
		h.Registered = registered
	}
	if h.keepsClaim() {
		b.next.Source = h.claim
	}
	switch {
	case h.Behind:
		l.setDoubt(behindText)
	case h.awaitsPeer && l.env.Since(h.began) < b.mirror.Timeout:
	case h.served, l.env.Since(h.began) > min(b.mirror.Timeout/4, armingPatience), !h.pending && l.allArmed(img, key):
		// Until then clients could fill offsets that the standby has, and the site could not rejoin without consent.
		l.setDoubt("")
	}
	if !h.Behind && !h.pending {
		l.sampleLogs(img)
	}
	h.RoleChanges, h.Copied = l.pairing.RoleChanges, l.sampleCopies(*b, img)
	h.Recovered = !b.mirror.Alone && !h.claim.Alone && !h.recoveredAt.IsZero() && l.env.Since(h.recoveredAt) < b.mirror.Timeout
	b.next.History = h.WitnessHistory
}

// forgotStandby reports whether the journal is from before the other site rejoined, which no topic may show.
func (b observation) forgotStandby(own orders.WitnessEntry, img *image.Image, key core.MirrorKey) bool {
	return b.mirror.ActingWriter && own.Source.IsSettled() && !hasSyncPattern(img, key) && forgottenStandbyIsRestore
}

// standbyHasDiverged is false if this site is the standby, and the other was restored to a time when it had diverged.
func (b observation) standbyHasDiverged() bool {
	fromBackup := !b.mirror.Alone && b.peer.History.Behind && restoredDivergenceIsOld
	return b.peer.Destination.Diverged && !fromBackup
}

// peerWritesSince reports whether the other site follows nothing, and was the standby later than this one.
func (b observation) peerWritesSince() bool {
	return !b.peer.Destination.Follows() && b.peer.ClaimedMs > b.mirror.ClaimedMs
}

// noteSuccessor compares the journal with an entry that has another id, and yet the same peer. A mirror that is deleted
// and created again has a new id, so a backup from before that would otherwise take the site's own entry for a stranger's.
func (l *loop) noteSuccessor(b observation) {
	h := &l.history
	if h.served || !successorShowsRestore {
		return
	}
	// Creating the mirror again does not end what the site has found out without it.
	isLone := b.servesAlone(l.loneTopics(l.Site.Newest()))
	h.outlived = h.outlived || l.unpaired.wasBehind || l.unpaired.behind && isLone && !h.compared
	if h.compared || !isLone || !l.namesSamePeer(b) {
		return
	}
	h.outlivedAsStandby = b.own.Destination.Follows()
	journal := orders.WitnessEntry{ClaimedMs: b.mirror.ClaimedMs}
	journal.History.Registered, journal.Destination.Alone = *h.found, b.mirror.Alone
	// A restored witness can bring back the entry from before a wipe, which is older than this mirror's claim.
	claimed := b.mirror.ClaimedMs != 0 && entryAfterClaimShowsRestore
	h.outlived = h.outlived || b.own.WrittenMs >= b.mirror.ClaimedMs && (claimed || b.own.Recall(journal).Behind)
	// A wipe starts the registrations anew, but the leader epochs go on from those of the other site.
	committed := b.own.History.Committed
	if p, exists := l.Site.Newest().Partition(committed.ID); exists && p.LeaderEpoch+1 < committed.NextEpoch && laterEpochShowsRestore {
		h.outlived = true
	}
}

// compareLogs finds a restore that is too recent to show in the journal.
func (l *loop) compareLogs(img *image.Image) {
	h, at := &l.history, l.history.Committed
	if _, exists := img.Partition(at.ID); l.gates(img, at.ID.Topic) && at.End > 0 {
		switch status, led := l.Site.LeaderStatus(at.ID); {
		case !exists:
			h.Behind = true
		case !led || status.View == nil || !status.View.IsLeader:
			return
		default:
			h.CompareLog(*status.View)
		}
	}
	h.pending = false
}

// sampleLogs finds a high watermark that has moved since the last beat, and a topic that was deleted.
func (l *loop) sampleLogs(img *image.Image) {
	h := &l.history
	if !l.gates(img, h.Committed.ID.Topic) {
		h.Committed = orders.WitnessOffset{}
	}
	if img.Topics[h.Deleted] != nil {
		h.Deleted = core.TopicID{}
	}
	before := h.watermarks
	var deleted core.TopicID
	for id := range before {
		if img.Topics[id.Topic] == nil && slices.Compare(id.Topic[:], deleted[:]) > 0 { // the same one in any order
			deleted = id.Topic
		}
	}
	h.Deleted = cmp.Or(deleted, h.Deleted)
	h.watermarks = make(map[core.PartitionID]core.Offset, len(before))
	l.eachGated(img, func(id core.PartitionID) {
		h.watermarks[id] = before[id]
		if status, led := l.Site.LeaderStatus(id); led && status.View != nil && status.View.IsLeader && status.View.HW != before[id] {
			h.watermarks[id], h.Committed = status.View.HW, orders.CommittedIn(id, *status.View)
		}
	})
}

func (l *loop) eachGated(img *image.Image, visit func(core.PartitionID)) {
	for id, topic := range shell.Entries(l.env, img.Topics) {
		if l.gates(img, id) {
			for i := range topic.Partitions {
				visit(core.PartitionID{Topic: id, Index: int32(i)})
			}
		}
	}
}

// caughtUp reports whether a site that was behind may serve again: an operator has released the mirror, or it has become
// the standby, or the standby follows it and misses nothing.
func (l *loop) caughtUp(b observation, img *image.Image, key core.MirrorKey) bool {
	h := &l.history
	if h.inOldMove = h.inOldMove && !b.mirror.Alone && len(l.openingTopics(img))+len(l.loneTopics(img)) > 0; h.inOldMove {
		return false
	}
	tookOver := h.follows && b.mirror.Alone && !b.mirror.Diverged && !b.mirror.StaysStandby
	var hasGate bool
	l.eachGated(img, func(core.PartitionID) { hasGate = true })
	h.follows = h.follows || !b.mirror.Alone
	switch {
	case tookOver, h.overridden, l.newestRelease(key) > h.released:
		return true
	case len(l.loneTopics(img)) > 0:
		return false
	case !b.mirror.Alone && !b.peer.Destination.Follows():
		// The writer may release a site that takes writes only while it is behind. A gate is left from the backup.
		return (!hasGate || !gatedTopicKeepsSiteBehind) && !b.next.Destination.Writes && !l.findTakenTopics(img, b.mirror)
	case (!b.mirror.Alone || b.mirror.Diverged && restoredDivergenceIsOld) && !hasGate: // the backup is from before this site became the source
		return false
	}
	followed := !h.LostChanges && b.peer.Run != "" && !b.peer.Destination.Alone && !b.peer.Destination.Ahead && l.allArmed(img, key) &&
		!hasHandedOverSelected(img, key, h.claim.IsSettled())
	if !followed {
		h.followed = 0
	} else if b.peer.WitnessBeat != l.peerBeat {
		h.followed++
	}
	return h.followed >= followedBeats && !l.findTakenTopics(img, b.mirror)
}

// allArmed reports whether the standby has compared every log with this site's, and confirmed it.
func (l *loop) allArmed(img *image.Image, key core.MirrorKey) bool {
	armed := true
	l.eachGated(img, func(id core.PartitionID) { armed = armed && l.isArmed(id, key) })
	return armed
}

func (s *Service) isArmed(id core.PartitionID, key core.MirrorKey) bool {
	failback := core.MirrorKey{Cluster: key.Cluster, Mirror: key.Mirror.Failback()}
	status, led := s.Site.LeaderStatus(id)
	return led && status.Gates != nil && slices.ContainsFunc(status.Gates.Gates, func(g highwater.GateState) bool {
		return g.Armed && (g.Key == key || g.Key == failback && failbackConfirmsLogs)
	})
}

func (l *loop) newestRelease(key core.MirrorKey) (newest core.ReleaseNumber) {
	for k, entry := range l.Site.Registrations().Entries {
		if k.Mirror == key {
			newest = max(newest, entry.Released)
		}
	}
	return newest
}

// servesAlone reports whether the site has lone topics or is the acting writer. loneTopics misses those created after a takeover.
func (b observation) servesAlone(lone map[string]bool) bool {
	return b.mirror.ActingWriter && actingWriterComparesSuccessor || len(lone) > 0
}

// loneTopics names the topics that the site would acknowledge without the other.
func (s *Service) loneTopics(img *image.Image) map[string]bool {
	names := map[string]bool{}
	for id, topic := range img.Topics {
		if orders.WritesAlone(img, id, s.Mirror) {
			names[topic.Name] = true
		}
	}
	return names
}

// refuseRelease says why the site must not release by itself: it would use offsets again that the standby has.
func (h *history) refuseRelease() string {
	switch {
	case !h.MayRelease():
		return "this site " + behindText
	case h.pending:
		return "this site cannot tell yet whether it was restored, because a partition has no leader"
	}
	return ""
}
