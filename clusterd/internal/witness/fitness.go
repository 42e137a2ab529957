package witness

import (
	"cmp"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/protocol/admin"
)

// A source that still responds but cannot acknowledge is replaced too (V30). Its beats say so, and the standby counts the
// time since the last sign that it could.

// restTimeouts is the period, in timeouts, within which a site replaces an unfit source twice at most (V31).
const restTimeouts = 60

// fitnessWatch is the loop's memory of who could acknowledge when.
type fitnessWatch struct {
	peerFitAt time.Time
	// peerRestarted is set once the other site has restarted without a steady beat since.
	peerRestarted bool
	ownUnfitAt    time.Time // of the newest beat that said so
	// suspension has only the period set.
	suspension orders.WitnessFitness
}

// patience is how long this site may be unfit. It outlasts the replacement of a node, and an idle mirror's silence.
func (s *Service) patience(timeout time.Duration) time.Duration {
	return max(timeout*3/2, 3*s.NodeLease, s.claimLease())
}

// ownFitness completes an observation.
func (l *loop) ownFitness(b observation) orders.WitnessFitness {
	settings, timeout := cmp.Or(b.mirror.Config, &mirror.SourceConfig{}).Settings, sharedTimeout(b.mirror.Timeout, b.peer.WitnessEntry)
	f := orders.WitnessFitness{Reported: true, Fresh: l.env.Since(l.started) < timeout/2, TakeoversMs: b.own.Fitness.TakeoversMs}
	l.locked(func() { f.Unfit = l.health.unfit })
	if f.AlsoAwaits = l.alsoAwaits(b); l.Metadata != nil && b.next.Destination.Follows() {
		f.ClientObstacle = l.Metadata.ClientObstacle()
	}
	if settings[mirror.ReplaceUnfitSetting] != "false" {
		f.PatienceMs = l.patience(timeout).Milliseconds()
	}
	if s, err := admin.ParseSuspension(settings[admin.SuspensionSetting]); err == nil && !s.From.IsZero() {
		f.SuspendedFromMs, f.SuspendedUntilMs = s.From.UnixMilli(), s.Until.UnixMilli()
	}
	f = withNewerSuspension(f, l.rememberSuspension(b))
	f.Resting = l.env.Since(time.UnixMilli(f.TakeoversMs[1])).Abs() < restTimeouts*timeout && f.TakeoversMs[1] != 0 && unfitTakeoversAreBounded
	ready := !b.next.Destination.Alone && b.next.CopyIsReady() && l.view(b).RefuseFailover(true, b.mirror.Patterns) == ""
	f.Replaces = ready && f.Unfit == "" && !f.Resting && replacementIsOn(f, b.peer.Fitness) && l.suspendedUntil(f, b.peer.Fitness).IsZero()
	return f
}

func replacementIsOn(own, peer orders.WitnessFitness) bool {
	return own.PatienceMs > 0 && peer.PatienceMs > 0
}

// withNewerSuspension returns f with the suspension that began last.
func withNewerSuspension(f, other orders.WitnessFitness) orders.WitnessFitness {
	if cmp.Or(cmp.Compare(other.SuspendedFromMs, f.SuspendedFromMs), cmp.Compare(other.SuspendedUntilMs, f.SuspendedUntilMs)) > 0 {
		f.SuspendedFromMs, f.SuspendedUntilMs = other.SuspendedFromMs, other.SuspendedUntilMs
	}
	return f
}

// rememberSuspension returns the newest suspension that the pair's entries have shown, so that it outlasts a restore of
// the site that stores it. One from a clock that is ahead is left out, because no resumption could end it.
func (l *loop) rememberSuspension(b observation) orders.WitnessFitness {
	seen := []orders.WitnessFitness{b.peer.Fitness}
	if b.own.IsOf(l.pairing) {
		seen = append(seen, b.own.Fitness)
	}
	for _, f := range seen {
		if f.SuspendedFromMs <= l.env.Now().UnixMilli() {
			l.fitness.suspension = withNewerSuspension(l.fitness.suspension, f)
		}
	}
	return l.fitness.suspension
}

// suspendedUntil returns the end of the suspension that is in force, or zero (V33).
func (s *Service) suspendedUntil(own, peer orders.WitnessFitness) time.Time {
	newest := withNewerSuspension(own, peer)
	if until := time.UnixMilli(newest.SuspendedUntilMs); newest.SuspendedUntilMs > newest.SuspendedFromMs && until.After(s.env.Now()) {
		return until
	}
	return time.Time{}
}

// watchFitness notes the signs of fitness in one beat. It runs before the loop takes the other site's beat as seen.
func (l *loop) watchFitness(b observation, now time.Time, timeout time.Duration) {
	w, peer := &l.fitness, b.peer.Fitness
	if b.next.Fitness.Unfit != "" {
		w.ownUnfitAt = now
	}
	wrote := b.peer.WitnessBeat != l.peerBeat
	troubled := peer.Fresh || (peer.Unfit != "" || !wrote) && hungStandbyIsReleased
	l.locked(func() { noteStart(&l.peerTroubledSince, troubled, now) })
	switch {
	case l.quietSince.IsZero(), b.mirror.Alone, b.peer.Source.Alone: // this site was blind, or has nothing to take over
		w.peerFitAt = now
	case peer.Unfit != "":
	case wrote && (!peer.Fresh || !restartLoopIsUnfit):
		w.peerFitAt, w.peerRestarted = now, false
	case wrote && !w.peerRestarted: // one restart gets the whole time to prove itself
		w.peerFitAt, w.peerRestarted = now, true
	case !wrote && evidenceShowsFitness:
		// Evidence soon after a beat may come from a process that is about to end again.
		if confirmed := now.Add(-b.mirror.SinceEvidence); confirmed.Sub(l.peerSeen) >= timeout/2 && confirmed.After(w.peerFitAt) {
			w.peerFitAt = confirmed
		}
	}
}

// unfitSource says why this site should replace the source now, or returns "".
func (l *loop) unfitSource(b observation, timeout time.Duration) string {
	// The margin lets the source close its service listener first.
	wait := time.Duration(b.peer.Fitness.PatienceMs)*time.Millisecond + 2*period(timeout)
	if !b.next.Fitness.Replaces || l.env.Since(l.fitness.peerFitAt) < wait {
		return ""
	}
	cause := b.peer.Fitness.Unfit
	if cause == "" && b.peer.Fitness.Fresh {
		cause = "it keeps restarting"
	}
	return fmt.Sprintf("cluster %s has been unable to serve for %s: %s", l.peerID, wait, printable(cmp.Or(cause, "it has no controller")))
}

// awaitsTakeover reports whether a release would keep the writes at a site that cannot take them. The reports that were
// held up need a moment after the site has recovered.
func (l *loop) awaitsTakeover(b observation, timeout time.Duration) bool {
	unfit := !l.fitness.ownUnfitAt.IsZero() && l.env.Since(l.fitness.ownUnfitAt) < 2*period(timeout)
	return unfit && b.peer.Fitness.Replaces && l.env.Since(l.peerSeen) <= staleAfter(timeout) && unfitSourceKeepsGate
}

// qualify adds to a status what the fitness of both sites and a suspension change.
func (l *loop) qualify(status Status, own, peer orders.WitnessFitness) Status {
	source, standby, standbyID := own, peer, l.peerID
	if status.Source == l.peerID {
		source, standby, standbyID = peer, own, l.Site.ID()
	}
	var reason string
	switch status.SuspendedUntil = l.suspendedUntil(own, peer); {
	case !status.SuspendedUntil.IsZero():
		status.Decides = false
		reason = fmt.Sprintf("%s until %s: clusterctl mirrors --resume-failover ends that sooner", admin.SuspendedReason, status.SuspendedUntil.UTC().Format(time.RFC3339))
		if !peer.Reported {
			reason += fmt.Sprintf("; cluster %s may still decide, because it runs an older release or has no entry", l.peerID)
		} else if withNewerSuspension(peer, own).SuspendedFromMs != peer.SuspendedFromMs {
			reason += fmt.Sprintf("; cluster %s %s, and reads it from the witness when it runs", l.peerID, admin.SuspensionUnseenReason)
		}
	case status.Source == "":
	case source.Unfit != "" && standby.Replaces:
		reason = fmt.Sprintf("cluster %s cannot acknowledge records (%s), and cluster %s takes over if that lasts for %s",
			status.Source, printable(source.Unfit), standbyID, time.Duration(source.PatienceMs)*time.Millisecond)
	case !status.Ready:
	case source.Unfit != "":
		reason = fmt.Sprintf("cluster %s cannot acknowledge records (%s): repair it, or run --failover at cluster %s", status.Source, printable(source.Unfit), standbyID)
	case standby.Unfit != "":
		reason = fmt.Sprintf("cluster %s cannot take over: %s", standbyID, printable(standby.Unfit))
	case standby.Resting && replacementIsOn(own, peer):
		reason = fmt.Sprintf("cluster %s has replaced an unfit source twice within %s, and until that has passed takes over only from a lost one", standbyID, restTimeouts*l.currentTimeout())
	case standby.ClientObstacle != "":
		status.readyOtherwise = true
		reason = fmt.Sprintf("cluster %s would take over, but %s, because %s", standbyID, admin.ClientObstacleReason, printable(standby.ClientObstacle))
	case source.AlsoAwaits != "" || standby.AlsoAwaits != "":
		status.readyOtherwise = true
		reason = fmt.Sprintf("%s, %s, so the loss of that cluster stops the writes: run --alter --async there",
			printable(cmp.Or(source.AlsoAwaits, standby.AlsoAwaits)), admin.OtherMirrorReason)
	}
	if reason != "" {
		status.Ready, status.Reason = false, reason
	}
	return status
}

// blockedPartition says why the site cannot commit records to a topic that it writes or copies for the mirror, or returns "".
func (s *Service) blockedPartition(img *image.Image) (reason string) {
	down := 0
	for _, b := range img.Brokers {
		if !b.Live {
			down++
		}
	}
	var first string // makes the choice independent of map order
	for id, topic := range img.Topics {
		if (first != "" && topic.Name > first) || !s.gates(img, id) && !s.copies(img, id) {
			continue
		}
		for i, p := range topic.Partitions {
			if fault := s.fault(p, down); fault != "" {
				first, reason = topic.Name, partitionName(topic, i)+" "+fault
				break
			}
		}
	}
	return reason
}

func (s *Service) fault(p image.Partition, brokersDown int) string {
	switch {
	case s.Site.BlockedByFullVolume(p) != nil:
		return "is on a full disk"
	case p.Leader == core.NoReplica && brokersDown == 0:
		return "has no replica that is known to be complete"
	case len(p.Replicas) <= int(p.MinISR) && brokersDown <= 1:
		return "" // it has no replica to spare, so every rolling restart would move the site
	case p.Leader == core.NoReplica:
		return "has no leader"
	case len(p.ISR) < int(p.MinISR):
		return fmt.Sprintf("has %d of the %d in-sync replicas that it needs", len(p.ISR), p.MinISR)
	}
	return ""
}

// gates reports whether the writes to a topic wait for the mirror.
func (s *Service) gates(img *image.Image, id core.TopicID) bool {
	registrations := img.Sync[id]
	for _, gate := range registrations.Gates {
		if s.Mirror.Covers(gate.Key.Mirror) {
			return !registrations.Fence.Moved && orders.Role(img, id) == partition.Writable
		}
	}
	return false
}

func (s *Service) copies(img *image.Image, id core.TopicID) bool {
	own, mirrored := img.Mirrors[id]
	return mirrored && own.Mirror == s.Mirror && own.State == image.MirrorMirroring && !own.Deleted
}
