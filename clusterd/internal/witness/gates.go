package witness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/clusterd/internal/routing"
)

// gateWatch times the mirror's reports. It has its own goroutine, so that a silent witness cannot keep the service
// listener open. Times are the site's monotonic nanoseconds, and zero means never.
type gateWatch struct {
	*term
	scanned bool
	// waitingSince is when producers began to depend on the mirror, and heard when it last reported.
	waitingSince, heard int64
	refusingSince       int64 // a gate has been under its minimum ISR, or full, since then

	awaitedIn *image.Image // the image for which awaited was computed
	awaited   bool
	// awaitedSince is when a new topic began to wait for the mirror.
	awaitedSince int64
	// firstGateAt is when the mirror registered a topic after a time in which only new topics or admin changes waited.
	firstGateAt int64
	lackedGates bool

	// onlyLeftOut was computed from leftOutIn and the ledger of version leftOutLedger.
	onlyLeftOut   bool
	leftOutIn     *image.Image
	leftOutLedger int64

	began time.Time
	// heardAgain is the first report since the site became isolated, or 0.
	heardAgain int64
	// firstHeartbeat is what the first heartbeat since then vouches for, or zero.
	firstHeartbeat time.Time
}

// gateScan is the state of the mirror's gates at one moment.
type gateScan struct {
	// gated is set if producers wait for the mirror or for its failback mirror, and releasable if a release would end that.
	gated, releasable bool
	gatedByFailback   bool
	lacksGates        bool // only a new topic or an admin change waits
	lastReport        int64
	stalledSince      int64
	stalled, refusing string // a partition of each kind
}

func (t *term) watchGates() {
	w := gateWatch{term: t, began: t.env.Now()}
	for {
		timeout := w.gateTimeout()
		w.check(timeout)
		if t.env.WaitFor(period(timeout)/2, t.ctx.Done(), t.doubtChanged) == 0 {
			return
		}
	}
}

// gateTimeout asks the mirror until the witness has responded. With the default instead of a shorter setting, a site that
// starts in isolation would keep its service listener open after the other has taken over.
func (w *gateWatch) gateTimeout() time.Duration {
	var answered bool
	if w.locked(func() { answered = w.latency != 0 || w.adoptedTimeout }); !answered {
		if timeout, _, err := w.readMirror(w.ctx); err == nil {
			w.locked(func() { w.timeout = timeout })
		}
	}
	return w.currentTimeout()
}

// adoptStandbysTimeout serves a source whose own mirror was deleted. It writes no beats, and its standby may still take over.
// A standby on release 0.3 states its timeout only at the witness.
func (t *term) adoptStandbysTimeout(ctx context.Context) {
	ctx, cancel := t.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for _, p := range t.Site.Newest().Patterns {
		if p.Key.Mirror != t.Mirror {
			continue
		}
		if own, peer, err := t.read(ctx, p.Key.Cluster); err == nil && peer.TimeoutMs >= mirror.MinFailoverTimeoutMs {
			timeout := sharedTimeout(sharedTimeout(0, own.WitnessEntry), peer.WitnessEntry)
			t.locked(func() { t.timeout, t.adoptedTimeout = timeout, true })
		}
	}
}

// readMirror serves where no loop runs. If the site has no mirror of that name, the standby's timeout or the default applies.
func (s *Service) readMirror(ctx context.Context) (timeout time.Duration, peer core.ClusterID, _ error) {
	ctx, cancel := s.env.WithTimeout(ctx, time.Second)
	defer cancel()
	own, err := shell.Call(ctx, s.env, s.Site.ToMirror(s.Mirror), mirror.BeginBeat{})
	if own.Exists {
		return own.Timeout, own.Source, nil
	}
	for _, p := range s.Site.Newest().Patterns {
		if p.Key.Mirror == s.Mirror && p.Witnessed && p.FailoverTimeoutMs != 0 && standbysTimeoutIsKept {
			return time.Duration(p.FailoverTimeoutMs) * time.Millisecond, p.Key.Cluster, err
		}
	}
	return max(mirror.DefaultFailoverTimeoutMs*time.Millisecond, s.claimLease()), "", err
}

func (s *Service) claimLease() time.Duration {
	return time.Duration(s.Site.Registrations().Lease) * time.Millisecond
}

// nodeLossMargin is how long after its lease a lost node may still count as live. etcd and the controller each take a
// moment, however short the failover timeout is.
const nodeLossMargin = 2 * time.Second

func (w *gateWatch) check(timeout time.Duration) {
	scan, now := w.scan(), w.Site.Now().Mono
	since := func(at int64) time.Duration { return time.Duration(now - at) }
	switch {
	case !scan.gated:
		w.waitingSince = 0
	case w.waitingSince == 0:
		w.waitingSince = now
		if w.scanned {
			w.heard = now // the mirror has just registered
		}
	}
	noteStart(&w.refusingSince, scan.refusing != "", now)
	noteStart(&w.awaitedSince, w.awaitsTopic(w.Site.Newest()), now)
	var troubledSince time.Time
	w.locked(func() { troubledSince = w.peerTroubledSince })
	lasted := func(start time.Time) bool { return !start.IsZero() && w.env.Since(start) >= timeout }
	w.scanned, w.heard = true, max(w.heard, scan.lastReport)
	silence := since(max(w.heard, w.waitingSince, w.trackNewTopics(scan, now, timeout)))

	// Reports also stop when this site loses nodes. It must notice that first, because a release rules out a takeover (V30).
	patience := timeout
	if w.NodeLease > 0 && releaseOutlastsNodeLease {
		patience = max(timeout, w.NodeLease+nodeLossMargin)
	}
	var overdue string
	switch {
	case !scan.releasable:
	case silence >= patience:
		overdue = fmt.Sprintf("the destination has not reported for %s", patience)
	case !releaseBlockedGates:
	case scan.stalled != "" && since(scan.stalledSince) >= patience:
		overdue = fmt.Sprintf("%s has waited for the destination for %s", scan.stalled, patience)
	case lasted(troubledSince) && (w.awaitedSince != 0 && since(w.awaitedSince) >= timeout || lasted(w.changeWaitsSince())):
		// It may still report for idle topics. One that is healthy and refuses a topic is not released.
		overdue = fmt.Sprintf("a new topic or an admin change has waited for %s for the destination, which keeps restarting, is unfit or does not write to the witness", timeout)
	case scan.refusing != "" && since(w.refusingSince) >= timeout:
		overdue = fmt.Sprintf("the destination has had too few replicas or a full disk for %s for %s", scan.refusing, timeout)
	}
	var doubts bool
	w.locked(func() {
		doubts = w.doubt != ""
		if overdue != "" && w.overdue == "" {
			shell.Signal(w.wake)
		}
		w.overdue, w.mirrorReported = overdue, !scan.gated || w.heard != 0
	})
	w.Site.ReportBehind(w.IsBehind() && everyNodeKnowsOfRestore)
	// A new controller waits a whole timeout before it releases, but the standby has been counting since the last report.
	if contact := w.contact(scan, since(cmp.Or(w.heard, w.waitingSince)), timeout); contact == image.Isolated || contact != image.ContactUnknown && !doubts {
		w.locked(func() { w.isolated = contact == image.Isolated })
		w.Site.ReportContact(contact)
	}
}

// trackNewTopics returns when the standby last showed progress while only new topics waited for it, or 0. It has nothing to
// report on then, so its reads of the feed count for a timeout after the creation, and then its registration.
func (w *gateWatch) trackNewTopics(scan gateScan, now int64, timeout time.Duration) int64 {
	if !newTopicGetsWholeTimeout {
		return 0
	}
	if w.lackedGates && scan.gated && !scan.lacksGates {
		w.firstGateAt = now
	}
	if w.lackedGates = scan.lacksGates; !scan.lacksGates || w.Metadata == nil || w.awaitedSince == 0 {
		return w.firstGateAt
	}
	if readAt := now - int64(w.env.Since(w.Metadata.LastServed())); readAt >= w.awaitedSince {
		return min(readAt, w.awaitedSince+int64(timeout))
	}
	return w.firstGateAt
}

// contact says whether the site can rule out a takeover (V15). silence is the time without a report from the mirror.
func (w *gateWatch) contact(scan gateScan, silence, timeout time.Duration) image.Contact {
	gated := scan.gated
	var vouched, peerAlone, replacedAt time.Time
	var key core.MirrorKey
	var yields, tookOverEmpty, isolated, peerLeads, peerMayServe, rejoined, sendsHeartbeats, stopMayBeUndone bool
	w.locked(func() {
		vouched, key, yields, tookOverEmpty, isolated = w.vouched, w.peerKey, w.health.yields, (w.tookOverEmpty || w.actingWriter) && w.env.Until(w.sourceYieldsBy) <= 0, w.isolated
		peerAlone, peerLeads, peerMayServe, rejoined = w.peerAloneSince, w.peerLeads, w.peerMayServe || w.followsUnseen, w.peerLeads && w.followedFirst
		replacedAt, sendsHeartbeats = w.replacedAt, w.siteIDs.Peer != "" // release 0.3 has neither an id nor heartbeats
		stopMayBeUndone = w.stopMayBeUndone
	})
	for _, p := range w.Site.Newest().Patterns {
		if key.Cluster == "" && p.Key.Mirror == w.Mirror && p.Witnessed { // this site's own mirror was deleted
			key = p.Key
		}
	}
	recent := func(at time.Time) bool { return !at.IsZero() && w.env.Since(at) < timeout }
	heartbeat := w.Heartbeats.HeardUntil(key)
	ofFailback := w.Heartbeats.HeardUntil(core.MirrorKey{Cluster: key.Cluster, Mirror: key.Mirror.Failback()})
	if scan.gatedByFailback && ofFailback.After(heartbeat) {
		heartbeat = ofFailback // it has taken the place of the pair's mirror
	}
	heartbeatsEnded := heartbeat.After(w.began) && !recent(lastSign(w.lastSignByFeed(heartbeat), peerAlone))
	// A new controller may never have had a heartbeat. Late reports may predate a takeover if one is overdue, or if the witness says so.
	expected := sendsHeartbeats && !recent(w.began) || !peerAlone.IsZero()
	heartbeatsEnded = heartbeatsEnded || expected && !recent(heartbeat) && !recent(ofFailback)
	if !isolated || silence >= timeout || heartbeatsEnded {
		w.heardAgain = 0
	} else if w.heardAgain == 0 {
		w.heardAgain = w.heard
	}
	heardWithoutTopics := recent(w.lastSignByFeed(heartbeat))
	heardWithoutTopics = !w.mayBeHeld(heartbeat, isolated && heardWithoutTopics) && heardWithoutTopics
	switch replaced, _ := w.toldOfTakeover(); {
	case yields, replaced, stopMayBeUndone:
		return image.Isolated
	case w.isOverruled(timeout):
		return image.Overruled
	case gated && recent(replacedAt) && silence >= w.env.Since(replacedAt):
		// An operator's failover does not wait for the timeout.
		return image.Isolated
	case tookOverEmpty && !gated:
		return image.TookOverEmpty
	case peerMayServe && routing.OpensByPatterns(w.Mirror, w.Site.Newest(), w.Site.Registrations()):
		// An operator has given the writer patterns too, and no topic says which of the two serves the clients.
		return image.Isolated
	case peerMayServe && w.writesOnlyLeftOut():
		return image.Following
	case rejoined && routing.HasWritableTopic(w.Mirror, w.Site.Newest(), w.Site.Registrations()):
		// A backup has brought a deleted topic back, which is about to move aside.
		return image.Isolated
	case recent(vouched) && (!scan.gatedByFailback || !failbackGateNeedsReports):
		// The failback mirror fails over without asking the witness, so only its reports rule that out.
		return image.InContact
	case !gated && (!routing.GatesNewTopics(w.Mirror, w.Site.Newest()) || heardWithoutTopics && !peerLeads ||
		routing.WritesForPair(w.Mirror, w.Site.Newest(), w.Site.Registrations())):
		return image.InContact
	case !gated && recent(w.began):
		return image.ContactUnknown
	case !gated, silence >= timeout:
		return image.Isolated
	case heartbeatsEnded && lateReportsDoNotCount:
		// A report over NATS can be arbitrarily old, whereas each heartbeat follows a response.
		return image.Isolated
	case isolated && time.Duration(w.heard-w.heardAgain) < period(timeout) && heldReportsDoNotReopen:
		// A link that returns first delivers what it has held, and only then the news of a takeover.
		return image.Isolated
	case sendsHeartbeats && !recent(heartbeat) && !recent(ofFailback) && newControllerNeedsHeartbeat:
		// The site may have been isolated under the previous controller, and the report a late one.
		return image.ContactUnknown
	case w.heard != 0 && time.Duration(w.Site.Now().Mono-w.heard) < timeout:
		return image.InContact
	}
	return image.ContactUnknown
}

func (w *gateWatch) writesOnlyLeftOut() bool {
	if img, ledger := w.Site.Newest(), w.Site.Registrations(); img != w.leftOutIn || ledger.Version != w.leftOutLedger {
		w.leftOutIn, w.leftOutLedger = img, ledger.Version
		w.onlyLeftOut = img.Supports(image.FeatureLevel3) && routing.WritesOnlyLeftOut(w.Mirror, img, ledger)
	}
	return w.onlyLeftOut
}

// mayBeHeld reports whether a heartbeat that would end an isolation is the first to do so. A link may have held that one
// since before a takeover, whereas the next follows this site's response.
func (w *gateWatch) mayBeHeld(heartbeat time.Time, endsIsolation bool) bool {
	noteStart(&w.firstHeartbeat, endsIsolation, heartbeat)
	return endsIsolation && !heartbeat.After(w.firstHeartbeat) && heldHeartbeatDoesNotReopen
}

// lastSignByFeed times a standby by its reads of the feed, which end sooner than a heartbeat vouches. One that sends only
// heartbeats has no witness, and takes nothing over.
func (s *Service) lastSignByFeed(heardUntil time.Time) time.Time {
	if s.Metadata == nil || !emptySourceHearsTheFeed {
		return heardUntil
	}
	if served := s.Metadata.LastServed(); served.Before(heardUntil) && heardUntil.Sub(served) <= heartbeat.HoldTime+time.Second {
		return served
	}
	return heardUntil
}

// lastSign is the time from which a standby counts as silent. A heartbeat vouches for a moment after its arrival, but the
// last one before a takeover does not vouch beyond that.
func lastSign(heardUntil, peerAlone time.Time) time.Time {
	if heardUntil.After(peerAlone) && heardUntil.Sub(peerAlone) <= heartbeat.HoldTime {
		return peerAlone
	}
	return heardUntil
}

func (w *gateWatch) scan() (scan gateScan) {
	img, ledger, handedOver := w.Site.Newest(), w.Site.Registrations(), false
	for id, registrations := range shell.Entries(w.env, img.Sync) {
		topic, exists := img.Topic(id)
		if !exists || orders.Role(img, id) != partition.Writable {
			continue
		}
		if registrations.Fence.Moved {
			handedOver = handedOver || w.Mirror.Covers(registrations.Fence.By.Mirror)
			continue
		}
		for _, gate := range registrations.Gates {
			if w.Mirror.Covers(gate.Key.Mirror) {
				scan.gated, scan.gatedByFailback = true, scan.gatedByFailback || gate.Key.Mirror != w.Mirror
				// A gate that is leaving after its lease has been released already.
				w.scanTopic(&scan, topic, gate, gate.Key.Mirror == w.Mirror && ledger.Confirms(gate.Key, id, gate.Epoch))
			}
		}
	}
	if !scan.gated && (w.awaitsTopic(img) || !w.changeWaitsSince().IsZero()) {
		scan.gated, scan.lacksGates, scan.releasable = true, true, !handedOver || !handedOverSiteStaysClosed
	}
	return scan
}

// scanTopic counts only partitions with a leader: the mirror is not to blame if it cannot report to the others.
func (w *gateWatch) scanTopic(scan *gateScan, topic *image.Topic, gate image.Gate, registered bool) {
	for i := range topic.Partitions {
		status, led := w.Site.LeaderStatus(core.PartitionID{Topic: topic.ID, Index: int32(i)})
		gates := status.Gates
		if !led || gates == nil {
			continue
		}
		at := slices.IndexFunc(gates.Gates, func(g highwater.GateState) bool { return g.Key == gate.Key && g.Epoch == gate.Epoch })
		if at < 0 {
			continue
		}
		g := gates.Gates[at]
		scan.releasable, scan.lastReport = scan.releasable || registered, max(scan.lastReport, g.LastReport)
		if g.HoldsSince != 0 && gate.Key.Mirror == w.Mirror && (scan.stalledSince == 0 || g.HoldsSince < scan.stalledSince) {
			scan.stalledSince, scan.stalled = g.HoldsSince, partitionName(topic, i)
		}
		if (g.UnderMin || g.DiskFull) && scan.refusing == "" {
			scan.refusing = partitionName(topic, i)
		}
	}
}

// awaitsTopic reports whether a new topic is closed until the mirror registers it. A stranded topic does not count: the
// other site takes the writes, so no release is due.
func (w *gateWatch) awaitsTopic(img *image.Image) bool {
	if img != w.awaitedIn {
		w.awaitedIn, w.awaited = img, false
		for id := range img.Topics {
			w.awaited = w.awaited || slices.ContainsFunc(img.Awaited(id), func(k core.MirrorKey) bool {
				return k.Mirror == w.Mirror && !img.PatternsOf(k).Stranded[id]
			})
		}
	}
	return w.awaited
}

func (w *gateWatch) changeWaitsSince() time.Time {
	if w.Metadata == nil {
		return time.Time{}
	}
	return w.Metadata.WaitingSince()
}

func partitionName(topic *image.Topic, index int) string {
	return fmt.Sprintf("partition %d of topic %q", index, topic.Name)
}
