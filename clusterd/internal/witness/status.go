package witness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
)

const (
	justStartedText = "a site or the witness has just started, and both sites must write to it once more"
	noMirrorText    = "this site has no mirror %s: both sites need one, so run clusterctl mirrors --pair"
)

var (
	errUnread    = errors.New("this site cannot read the witness")
	errUnwritten = errors.New("this site cannot write to the witness")
)

// Status says whether the pair would survive the loss of either site without an operator.
type Status struct {
	Mirror core.MirrorName
	Peer   core.ClusterID // empty if the site has no such mirror
	// Source is the site that the other one mirrors. It is empty if neither mirrors the other, or if that is unknown.
	Source core.ClusterID
	Ready  bool
	// TurnedOff is set if the site runs without its witness, and that keeps it from serving.
	TurnedOff bool
	// Reason says why the pair is not ready, and what to do if it does not recover by itself.
	Reason string
	// NoWayBack says why the writer of a ready pair could not rejoin after a failover.
	NoWayBack string
	// Clash is set if the reason is that another running site uses this pair's keys at the witness.
	Clash bool
	// WitnessFails is set if the reason is that the site cannot read the witness or write to it.
	WitnessFails bool
	// OldEntry is set if the reason is that the site waits to replace an unused entry at the witness.
	OldEntry bool
	// Decides is set if the site would release the mirror, or take over, by itself should the other stay silent.
	Decides bool
	// StandbyAhead is set at a source whose standby has records that the source has lost.
	StandbyAhead bool
	// LostChanges is set at a restored source that waits for a takeover, because its standby has newer settings or offsets.
	LostChanges bool
	// Replaced is set if the other site's entry shows a takeover, and ReplacedFor is the time since this site first read that.
	Replaced    bool
	ReplacedFor time.Duration
	// StoppedAtPeer names a topic that --stop has made writable at the other site.
	StoppedAtPeer string
	Timeout       time.Duration
	// SuspendedUntil is zero unless an operator has suspended automatic decisions.
	SuspendedUntil time.Time
	// Latency is that of the newest read from the witness, or 0 if none has succeeded.
	Latency time.Duration
	// At is when this site last wrote to the witness, or failed to.
	At time.Time

	observedAt     int64  // when that write read the site's state, in monotonic ns
	sourcePatterns string // the digest of the other site's patterns, as this one had them then
	handedOver     bool   // that write knew of a topic that this site has handed over
	readyOtherwise bool   // nothing else keeps the pair from being ready
	nearlyReady    bool   // the other site may be ready, because its next beat may remove the obstacle
}

// Status is that of the newest beat. It returns false if the site has no witness, unless that keeps it from serving.
// The service may be nil.
func (s *Service) Status() (status Status, _ bool) {
	if s == nil {
		return status, false
	}
	if s.Store == nil {
		s.locked(func() {
			if s.term != nil && s.term.status.Reason != "" {
				status = Status{Mirror: s.Mirror, TurnedOff: true, Reason: s.term.status.Reason, Timeout: s.term.timeout}
			}
		})
		return status, status.Reason != ""
	}
	status = Status{Mirror: s.Mirror, Reason: "this node is not the controller"}
	if t := s.current(); t != nil {
		var announced, deleted, stopped bool
		s.locked(func() {
			recent := func(at time.Time) bool { return !at.IsZero() && s.env.Since(at) <= staleAfter(t.timeout) }
			announced, deleted, stopped = t.announced.lasts(s.env.Now()), recent(t.deletedAt), recent(t.stoppedAt)
			if status, status.Timeout, status.Latency = t.status, t.timeout, t.latency; status.Ready && status.Source != status.Peer {
				status.NoWayBack = t.noWayBack
			}
			if status.Replaced = !t.replacedSince.IsZero(); status.Replaced {
				status.ReplacedFor = s.env.Since(t.replacedSince)
			}
		})
		// Another mirror is named only if nothing else is in the way.
		readyAlone := status.Ready || status.readyOtherwise
		switch status.Mirror = s.Mirror; {
		case status.At.IsZero():
			status.Reason = "this site has not reached the witness yet"
		case deleted && (readyAlone || status.Decides):
			status.Ready, status.Decides, status.Reason = false, false, fmt.Sprintf(noMirrorText, s.Mirror)
		case stopped && readyAlone && status.Source == status.Peer:
			status.Ready, status.Reason = false, "a topic has just been made writable at the standby"
		case (status.Ready || status.Decides) && s.env.Since(status.At) > staleAfter(status.Timeout):
			status.Ready, status.Decides, status.Reason = false, false, "this site's last write to the witness is overdue"
		case readyAlone && status.Source == status.Peer && s.justUnclaimed(status.Timeout):
			status.Ready, status.Reason = false, "a topic has just ceased to be SYNC at the standby"
		case readyAlone && s.hasNewerPatterns(status) && newPatternsEndReadiness:
			status.Ready, status.Reason = false, "the patterns of the mirror have just changed, and both sites must write to the witness once more"
		case readyAlone && status.Source == s.Site.ID() && (announced || s.beganHandover(status)) && handoverEndsReadiness:
			status.Ready, status.Reason = false, fmt.Sprintf(switchingText, status.Peer)
		}
		if !status.Ready && !status.Clash && status.Latency > maxLatency {
			status.Reason = fmt.Sprintf("the witness takes %s to respond, and the limit is %s, so move it closer or give it a faster disk; %s",
				status.Latency.Round(10*time.Millisecond), maxLatency, status.Reason)
		}
	}
	return status, true
}

// justUnclaimed reports whether the newest beat may predate the end of a topic's protection.
func (s *Service) justUnclaimed(timeout time.Duration) bool {
	at := s.Site.UnclaimedAt(s.Mirror)
	return at != 0 && time.Duration(s.Site.Now().Mono-at) <= staleAfter(timeout)
}

// hasNewerPatterns reports whether the standby's patterns have changed since the newest beat. It takes nothing over until
// the source's entry has them (V8).
func (s *Service) hasNewerPatterns(beat Status) bool {
	if beat.Source == beat.Peer {
		return s.Site.PatternsChangedAt(s.Mirror) > beat.observedAt
	}
	return s.Site.Newest().PatternsOf(core.MirrorKey{Cluster: beat.Peer, Mirror: s.Mirror}).Selector.Digest() != beat.sourcePatterns
}

// NoteDeletion ends "ready" at once, because a site without its mirror decides nothing. The service may be nil.
func (s *Service) NoteDeletion(name core.MirrorName) {
	s.changeTerm(name, func(t *term) { t.deletedAt = s.env.Now() })
}

// NoteStop ends the standby's "ready" at once after a stop or a failover, which need not have asked the witness.
func (s *Service) NoteStop(name core.MirrorName) {
	s.changeTerm(name, func(t *term) { t.stoppedAt = s.env.Now() })
}

// MayBeReadyAtPeer reports whether the other site may say "ready". It can be one beat ahead of this one.
func (s Status) MayBeReadyAtPeer() bool {
	return s.Ready || s.nearlyReady && peerMayBeReadyFirst
}

// OutwaitReady returns once the other site can no longer say "ready" after a command here that ends the readiness, even if
// this site never writes to the witness again. The status is from before the command.
func (s *Service) OutwaitReady(ctx context.Context, before Status) {
	if before.MayBeReadyAtPeer() && commandOutwaitsReadiness {
		s.env.WaitFor(readyOutlasts(before.Timeout), ctx.Done())
	}
}

// readyOutlasts is how long the other site may say "ready" after this one's last beat. It needs one period to see that
// beat, one to notice its age, and one as a margin for its own requests.
func readyOutlasts(timeout time.Duration) time.Duration {
	return staleAfter(timeout) + 3*period(timeout)
}

func (s *Service) changeTerm(name core.MirrorName, change func(*term)) {
	if s.Decides(name) {
		s.locked(func() {
			if s.term != nil {
				change(s.term)
			}
		})
	}
}

// SiteID is the id in this site's entries, or "" if it has none yet. The service may be nil.
func (s *Service) SiteID() (id string) {
	if s == nil {
		return ""
	}
	if t := s.current(); t != nil {
		s.locked(func() { id = t.siteIDs.Site })
	}
	return id
}

// notReady is the status of a site whose beat failed, or found an entry that does not count.
func (l *loop) notReady(err error) Status {
	_, clashes := errors.AsType[clash](err)
	status := Status{Peer: l.peerID, Reason: err.Error(), Clash: clashes, OldEntry: errors.Is(err, errOldEntry),
		WitnessFails: errors.Is(err, errUnread) || errors.Is(err, errUnwritten)}
	l.locked(func() {
		if l.doubt != "" {
			status.Reason += "; it " + l.doubt
		}
	})
	return status
}

// maxLatency is the longest round trip to the witness. A beat takes two, and is repeated if the other site wrote between
// them, so at twice this one site can keep the other from ever writing.
const maxLatency = 250 * time.Millisecond

// staleAfter is the age at which a beat no longer shows that its site is alive.
func staleAfter(timeout time.Duration) time.Duration { return max(4*period(timeout), time.Second) }

func (l *loop) publish(status Status) {
	status.At = l.env.Now()
	var before Status
	l.locked(func() { before, l.status = l.status, status })
	switch {
	case status.Ready && !before.Ready:
		l.Log.Info("automatic failover is ready", "mirror", string(l.Mirror), "source", string(status.Source))
	case before.Ready && !status.Ready, status.Clash && !before.Clash:
		l.Log.Warn("automatic failover is not ready", "mirror", string(l.Mirror), "reason", status.Reason)
	}
}

// assess judges the pair by the entry that the site has just written and the one that it read from the other.
func (l *loop) assess(own, peer orders.WitnessEntry, timeout time.Duration) Status {
	self := l.Site.ID()
	status := Status{Peer: l.peerID, Source: self, handedOver: own.Source.Handover, StoppedAtPeer: peer.Destination.Stopped,
		observedAt: l.observedAt, sourcePatterns: own.Source.Patterns}
	source, destination, destinationID := own, peer, l.peerID
	if own.Destination.Follows() {
		source, destination, destinationID, status.Source = peer, own, self, l.peerID
	} else if peer.Run == "" || !peer.Destination.Follows() {
		status.Source = ""
	}
	takesOver := status.Source == l.peerID && !peer.Source.Alone && own.CopyIsReady() && peer.Source.Patterns == own.Destination.Patterns
	status.Decides = own.Trusts && (status.Source == self && !peer.Destination.Alone || takesOver)
	status.StandbyAhead = status.Source == self && peer.Destination.Ahead && !own.Source.Alone
	var rejoin string
	l.locked(func() { rejoin = l.rejoined })
	quiet := l.env.Since(l.peerSeen) > staleAfter(timeout)
	obstacle := orders.ObstacleTo(source, destination, quiet)
	status.nearlyReady = status.Source != "" && own.Trusts &&
		slices.Contains([]orders.Obstacle{orders.NoObstacle, orders.PatternsDiffer, orders.TrustIsMissing, orders.SourceIsUnsettled}, obstacle)
	switch {
	case peer.Run == "":
		status.Reason = fmt.Sprintf("the witness has no entry of cluster %s: start it with the same --failover-mirror, --witness-etcd and prefix, and a mirror %s", l.peerID, l.Mirror)
	case status.Source == "" && quiet:
		status.Reason = fmt.Sprintf("neither site mirrors the other, and cluster %s does not write to the witness: start it, or see its status if it is running", l.peerID)
		// The bit outlasts a rejoin, so it may stem from a takeover that this site has followed and then undone.
		if peer.Destination.Alone && (peer.Source.Writes || !own.Source.Writes) {
			status.Reason += "; it has taken topics over, and may have acknowledged records that this site lacks"
		}
	case status.Source == "" && own.Restored != peer.Restored && rejoin == "" && !onlyRestoredWrites(own, peer):
		restored, current := self, l.peerID
		if peer.Restored {
			restored, current = current, restored
		}
		status.Reason = fmt.Sprintf("neither site mirrors the other, and cluster %s has lost data or was restored from a backup: "+
			"keep clients away from it, and if it does not rejoin, run clusterctl mirrors --pair at cluster %s", restored, current)
	case status.Source == "":
		status.Reason = "neither site mirrors the other: " + cmp.Or(rejoin, "if the former source does not rejoin within a minute, its status says why, or run clusterctl mirrors --pair")
	case own.Destination.Follows() && peer.Destination.Follows():
		status.Reason = fmt.Sprintf("both sites have topics or patterns in mirror %s, and it protects one direction: if one site takes the writes, remove them there with --alter --drop-patterns or --stop; if neither does, run clusterctl mirrors --pair", l.Mirror)
	case obstacle == orders.SourceIsAlone:
		status.Reason = fmt.Sprintf("cluster %s acknowledges records alone: %s", status.Source, source.Source.Problem)
		if rejoin != "" {
			status.Reason += "; " + rejoin
		}
	case obstacle == orders.CopyIsUnready:
		status.Reason = fmt.Sprintf("cluster %s cannot take over: %s", destinationID, destination.Destination.Problem)
	case obstacle == orders.PeerIsQuiet:
		status.Reason = fmt.Sprintf("cluster %s does not write to the witness: start it, or repair its connection", l.peerID)
	case obstacle == orders.SwitchoverIsInterrupted:
		status.Reason = fmt.Sprintf("a switchover has moved topic %q to cluster %s and left others behind, so clients of the service listener cannot write to that topic: if the others do not follow within a minute, run clusterctl mirrors --switchover there",
			printable(destination.Destination.SwitchedOver), destinationID)
	case obstacle == orders.SwitchoverIsUnderWay:
		status.Reason = fmt.Sprintf(switchingText, destinationID)
	case obstacle == orders.PatternsDiffer:
		status.Reason = fmt.Sprintf("cluster %s does not have the current patterns of the mirror yet", status.Source)
	case source.Source.Closed != "":
		status.Reason = fmt.Sprintf("no service listener is open, because cluster %s reports: %s; run clusterctl mirrors --pair", status.Source, printable(source.Source.Closed))
	case destination.Destination.Writes && writingStandbyIsNotReady:
		status.Reason = fmt.Sprintf("cluster %s still accepts writes to a topic that it took over, so its loss would stop all writes: run clusterctl mirrors --pair", destinationID)
	case obstacle == orders.SourceIsUnsettled:
		status.Reason = fmt.Sprintf("cluster %s has not confirmed that it has every admin change: if this lasts, see --describe there", destinationID)
	case obstacle != orders.NoObstacle:
		status.Reason = justStartedText
	default:
		status.Ready = true
	}
	return status
}

// onlyRestoredWrites reports whether the restored one of two sites has taken over since, so that the clients belong there.
func onlyRestoredWrites(a, b orders.WitnessEntry) bool {
	return a.Source.Writes == a.Restored && b.Source.Writes == b.Restored
}

// explainHistory adds to a status what a restart or a restore changes.
func (l *loop) explainHistory(status Status, own, peer orders.WitnessEntry) Status {
	behind, other, claim := l.Site.ID(), l.peerID, own.Source
	if !own.History.Behind {
		behind, other, claim = other, behind, peer.Source
	}
	switch {
	case own.History.Behind || peer.History.Behind:
		status.Decides = status.Decides && !own.History.Behind
		if status.Ready || status.Source == behind && !own.Destination.Ahead && !peer.Destination.Ahead {
			status.Reason = adviceAfterRestore(behind, other, claim.Alone)
		}
		status.Ready, status.LostChanges = false, own.History.LostChanges && !own.History.StandbyDiverged
	case own.History.MayHaveHandedOver:
		status.Ready, status.Decides = false, false
		status.Reason = fmt.Sprintf("cluster %s %s: start cluster %s, or run --release-sync --force if it is lost for good", l.Site.ID(), mayHaveHandedOverText, l.peerID)
	case peer.History.MayHaveHandedOver && status.Ready, status.Ready && !l.series.Saw(peer):
		status.Ready, status.Reason = false, justStartedText
	}
	return status
}

// adviceAfterRestore asks for a forced failover if the writer had released its standby, which then never takes over by itself.
func adviceAfterRestore(restored, standby core.ClusterID, released bool) string {
	remedy := fmt.Sprintf("start cluster %s, which has the newer records", standby)
	if released {
		remedy = fmt.Sprintf("it had written alone before, so cluster %s may lack its last records and does not take over by itself: run --failover --force there", standby)
	}
	return fmt.Sprintf("cluster %s %s: %s; if that is lost for good, run --release-sync at cluster %[1]s", restored, behindText, remedy)
}
