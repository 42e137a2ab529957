package witness

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

const (
	// storeTimeout bounds one request to the witness.
	storeTimeout = 2 * time.Second
	// actTimeout bounds the wait for the journal, during which the site writes no beat.
	actTimeout = 5 * time.Second
	// attempts is how often a beat is tried at once when the other site's write came between its read and its write.
	attempts = 4
)

// loop is the goroutine that talks to the witness. It does one thing at a time (V1).
type loop struct {
	*term
	series    orders.WitnessSeries
	peerID    core.ClusterID
	pairing   mirror.Pairing
	strangers strangers
	settling  settling
	inherited orders.InheritedBits
	// peerBeat has not changed since quietSince, and every beat of this site has succeeded since then.
	peerBeat   orders.WitnessBeat
	quietSince time.Time
	peerSeen   time.Time // when peerBeat last changed
	observedAt int64     // when the newest beat began to ask the machines, in monotonic ns
	aloneAt    time.Time // of the last beat at which this site did not follow the other

	sourceAskedAt time.Time          // when refuseBesideTurnedOff last found no reason to refuse
	peerTurnedOff orders.WitnessBeat // see the field of the entry

	source           orders.WitnessClaim // computed from sourceImage and sourceLedger
	leftBehind       string              // computed from sourceImage
	closingCopy      string              // likewise
	unpairedTakeover core.MirrorName     // likewise
	sourceImage      *image.Image
	// sourceLedger is the version of the ledger.
	sourceLedger int64
	refusal      string // why the automatic decision that is due was refused
	fitness      fitnessWatch
	history      history
	unpaired     unpairedWatch
	copies       copyWatch
	finishing    finishing
	stop         stopWatch
	aloneFirst   bool // as written last
	wasFollowed  bool // the other site has been the standby of this one, which has not followed it since
}

func newLoop(t *term) *loop {
	return &loop{term: t, series: orders.WitnessSeries{Sent: orders.WitnessBeat{Run: t.env.RandomText()}}}
}

func (l *loop) run() {
	l.unpaired.startedEmpty = len(l.Site.Newest().Topics) == 0
	for l.ctx.Err() == nil {
		var operator *request
		select {
		case operator = <-l.requests:
		default:
		}
		if operator != nil && operator.ctx.Err() != nil {
			continue
		}
		began := l.env.Now()
		err := l.step(operator)
		if operator != nil {
			operator.err = err
			close(operator.done)
			continue
		}
		l.env.WaitFor(l.interval()-l.env.Since(began), l.ctx.Done(), l.wake)
	}
}

// interval is shorter while the other site is quiet, so that a decision follows its timeout closely.
func (l *loop) interval() time.Duration {
	timeout := l.currentTimeout()
	if quiet := l.env.Since(l.quietSince); quiet > timeout/2 && quiet < 2*timeout {
		return period(timeout) / 4
	}
	return period(timeout)
}

// step writes one beat, and makes the operator's decision or one that is due.
func (l *loop) step(operator *request) error {
	for attempt := 1; ; attempt++ {
		b, err := l.observe()
		if l.noteUnseenFollowing(b, err); err == nil {
			err = l.beat(b, operator)
		}
		_, refused := errors.AsType[Refusal](err)
		switch {
		case err == nil || refused || l.ctx.Err() != nil:
			return err
		case errors.Is(err, errConflict) && attempt < attempts:
			continue
		case errors.Is(err, errConflict) && operator == nil:
			return err // the witness works, and the status goes stale if this lasts
		}
		if blindTimeDoesNotCount {
			l.quietSince = time.Time{}
			l.locked(func() { l.peerTroubledSince = time.Time{} })
		}
		l.skipComparison(b)
		l.settleUnwritten(b)
		l.publish(l.notReady(err))
		if operator != nil {
			return Refusal(fmt.Sprintf("no %s was made, because %v. If you are sure that cluster %s does not act alone, use --force", operator.kind, err, l.peerID))
		}
		return err
	}
}

// observation is what one beat has read from the witness and then from the site.
type observation struct {
	own, peer stored
	ticket    string
	mirror    mirror.BeatBegun
	next      orders.WitnessEntry // what the site's journal says
	stranger  error               // why the entry at the other site's key was left out
	lacks     string              // why the source's entry shows that this site may lack acknowledged records
	outdated  bool                // the source's entry is from before this site last began to follow it
	// read is set if the witness has responded, and noMirror if the site has nothing to ask it about.
	read, noMirror          bool
	changesAtStart, changes int64
	storedBeats             int64
	standbyHasMore          bool
	// unanswered is set if the site's own actors have not responded, so that the next beat may yet compare it with the witness.
	unanswered bool
}

// observe reads the witness before it asks the machines. In the other order, a write could withdraw a bit that was set
// in between.
func (l *loop) observe() (b observation, _ error) {
	if !l.Site.Newest().Supports(image.FeatureLevel2) {
		return b, errors.New("some nodes of this site run an older release: upgrade them")
	}
	ctx, cancel := l.env.WithTimeout(l.ctx, storeTimeout+actTimeout)
	defer cancel()
	var readErr error
	if l.peerID != "" {
		reading, cancel := l.env.WithTimeout(ctx, storeTimeout)
		began := l.env.Now()
		if b.own, b.peer, readErr = l.read(reading, l.peerID); readErr == nil {
			l.locked(func() { l.latency = l.env.Since(began) })
		}
		cancel()
	}
	if l.peerID != "" && readErr == nil {
		l.series = l.series.Read(b.own.WitnessEntry)
	}
	l.series, l.observedAt = l.series.Next(), l.Site.Now().Mono
	b.ticket = fmt.Sprintf("%s/%d", l.series.Sent.Run, l.series.Sent.Beat)
	// The machines are asked even if the witness is down, because that is how they learn that the mirror has one.
	var err error
	b.mirror, err = shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), mirror.BeginBeat{Ticket: b.ticket, News: l.news(b.peer.WitnessEntry),
		SourceSettled: b.peer.Source.IsSettled(), SourceBehind: b.peer.History.Behind, SourceHasEntry: b.peer.Run != ""})
	key := core.MirrorKey{Cluster: b.mirror.Source, Mirror: l.Mirror}
	if err == nil && b.mirror.Exists {
		_, err = shell.Call(ctx, l.env, l.Site.ToRegistration(), registration.BeginBeat{Key: key, Ticket: b.ticket})
	}
	if err == nil && b.mirror.Exists {
		l.noteJournal()
	}
	if err == nil {
		l.pairing = *cmp.Or(b.mirror.Pairing, &mirror.Pairing{})
		l.locked(func() { l.siteIDs, l.peerKey, l.term.run = l.pairing, key, l.series.Sent.Run })
	}
	b.read, b.noMirror = err == nil && readErr == nil && b.mirror.Source == l.peerID, err == nil && !b.mirror.Exists
	switch {
	case err != nil:
		b.unanswered = true
		return b, fmt.Errorf("this site's controller cannot read its own state (%w)", err)
	case !b.mirror.Exists:
		l.adoptStandbysTimeout(ctx)
		if l.findWriter(ctx); l.unpaired.behind {
			return b, fmt.Errorf(noMirrorText+". It has lost its data or was restored to a time before the pairing, and acknowledges nothing until then, or until it runs without --witness-etcd", l.Mirror)
		}
		return b, fmt.Errorf(noMirrorText, l.Mirror)
	case b.mirror.Source != l.peerID:
		l.peerID, l.sourceImage = b.mirror.Source, nil
		return b, errConflict
	case readErr != nil:
		return b, fmt.Errorf("%w (%w)", errUnread, readErr)
	case l.Refusal != nil && l.Refusal(l.Mirror) != "" && secondCopyDoesNotWrite:
		return b, clash(l.Refusal(l.Mirror))
	}
	if err := l.screen(&b); err != nil {
		return b, err
	}
	if err := cmp.Or(l.countChanges(ctx, &b), l.findStop(ctx, key)); err != nil {
		b.unanswered = true
		return b, err
	}
	l.discountOldDivergence(&b, key)
	l.watchRestoredStop(b)
	l.noteWriter(l.peerID, b.peer.WitnessEntry, false)
	takesOverBy := l.unfinishedTakeover(ctx, b.own.Source.TakesOverBy) // first, so that the claim below shows a finished one
	b.next = orders.WitnessEntry{
		WitnessBeat: l.series.Sent, Source: l.sourceClaim(key), TimeoutMs: b.mirror.Timeout.Milliseconds(),
		Destination: orders.WitnessClaim{Alone: b.mirror.Alone, Diverged: b.mirror.Diverged, Ahead: b.mirror.Ahead, Undeleted: b.mirror.Undeleted, Handover: b.mirror.Handover, Patterns: b.mirror.Patterns, Problem: b.mirror.Unready},
		Site:        l.pairing.Site, Peer: l.pairing.Peer, AdmittedRun: l.admittedRun(key, b.own.WitnessEntry),
		ClaimedMs: b.mirror.ClaimedMs, Restored: l.view(b).Restored(b.mirror.ClaimedMs, b.mirror.Heard || l.bothEmpty(b)),
	}
	b.next.Destination.OutdatedMs, b.outdated = l.view(b).Outdated(b.mirror)
	if b.next.Source.TakesOverBy = cmp.Or(takesOverBy, b.next.Source.TakesOverBy); b.mirror.Alone {
		b.next.Source.TakesOverBy = cmp.Or(b.next.Source.TakesOverBy, l.unpairedTakeover)
	}
	if b.next.WrittenMs = l.Site.Now().Wall; !b.mirror.Alone {
		b.next.SourceWrittenMs = b.peer.WrittenMs
	}
	if b.next.Replaced = b.own.Replaced; b.own.Run != l.series.Sent.Run {
		b.next.Replaced = b.own.WitnessBeat
	}
	// Patterns end a site's Alone bit, although it copies nothing: an operator gave them to the writer, or a rejoin needs consent.
	if destination := &b.next.Destination; !b.mirror.Alone {
		if destination.Writes = b.mirror.Empty && routing.WritesForPair(l.Mirror, l.Site.Newest(), l.Site.Registrations()); !destination.Writes {
			destination.Writes, destination.SwitchedTopics = l.selectsOwnTakeover(ctx)
		}
	}
	if takesOverBy != "" {
		forbidRelease(&b.next.Destination)
	}
	l.compareHistory(&b, key)
	l.inherit(&b, key)
	l.settle(&b, key)
	l.measureSilence(&b)
	l.observeEmpty(&b, key)
	switch b.lacks = l.lacksAcknowledged(b); {
	case b.mirror.Unprotected != "":
	case b.next.Restored:
		b.next.Destination.Problem = restoredText
	case b.lacks != "":
		b.next.Destination.Problem = b.lacks
	case !b.mirror.Alone && !b.peer.Destination.Follows():
		b.next.Destination.Problem = cmp.Or(b.next.Destination.Problem, l.notACopy())
	}
	b.next.History.TakesOver = l.takesOverAnyway(b)
	l.observeStop(&b)
	l.observeTurnedOff(&b)
	b.next.Fitness = l.ownFitness(b)
	err = cmp.Or(l.observeSplit(ctx, &b, key), l.dropEndedPatterns(ctx, b, key))
	return b, err
}

func (l *loop) view(b observation) orders.WitnessView {
	return orders.WitnessView{Series: l.series, Own: b.own.WitnessEntry, Peer: b.peer.WitnessEntry, HandedOver: l.source.SwitchedTopics}
}

func (l *loop) sourceClaim(key core.MirrorKey) orders.WitnessClaim {
	if img, ledger := l.Site.Newest(), l.Site.Registrations(); img != l.sourceImage || ledger.Version != l.sourceLedger {
		l.source, l.sourceImage, l.sourceLedger = orders.SourceClaim(img, ledger, key), img, ledger.Version
		l.leftBehind, l.source.Writes = leftBehind(img, key), len(l.loneTopics(img)) > 0
		l.closingCopy, l.unpairedTakeover = routing.CopyAfterTakeover(l.Mirror, img, ledger), routing.TookOverUnpairedBy(l.Mirror, img)
		l.source.TakesOverBy = routing.ServesAloneBy(l.Mirror, img, ledger)
		l.source.Closed = printable(routing.ClosedByTopic(l.Mirror, img, ledger))
	}
	return l.source
}

// sharedTimeout is the longer of the two settings. Otherwise the site that closes its listener could be slower than the
// one that takes over.
func sharedTimeout(own time.Duration, peer orders.WitnessEntry) time.Duration {
	return max(own, time.Duration(min(peer.TimeoutMs, mirror.MaxFailoverTimeoutMs))*time.Millisecond)
}

// beat writes the site's entry, with the bit of a decision if one is wanted and allowed, and then acts (V5).
func (l *loop) beat(b observation, operator *request) error {
	sent := l.env.Now()
	timeout := sharedTimeout(b.mirror.Timeout, b.peer.WitnessEntry)
	l.watchFitness(b, sent, timeout)
	if b.peer.WitnessBeat != l.peerBeat {
		l.peerBeat, l.peerSeen, l.quietSince = b.peer.WitnessBeat, sent, sent
	} else if l.quietSince.IsZero() {
		l.quietSince = sent
	}
	wanted, consent := operator, core.Consent{Ticket: b.ticket, Reason: core.ByOperator, Resumed: l.resumed()}
	if wanted == nil {
		wanted, consent.Reason = l.due(b, timeout)
		consent.Automatic = true
	}
	entry, refusal := l.announce(b, wanted, consent)

	ctx, cancel := l.env.WithTimeout(l.ctx, storeTimeout)
	err := l.write(ctx, l.series, b.own, b.peer, entry)
	cancel()
	if err == nil {
		l.series, l.aloneFirst = l.series.Confirm(b.peer.WitnessEntry), entry.Source.AloneFirst
		if l.Metadata != nil {
			l.Metadata.NoteBeats(entry.Beats)
		}
		l.locked(func() {
			l.wasAlone, l.hasPeerEntry = l.aloneFirst || entry.Source.WasAlone, b.peer.Run != ""
			if entry.History.Switching {
				l.announced.recordBy = time.Time{}
			}
		})
	}
	if !l.series.MayAct() {
		return fmt.Errorf("%w (%w)", errUnwritten, err)
	}
	followed := !b.peer.Destination.Alone && !b.peer.Source.Writes && (!l.view(b).StandbyWrites() || !writingStandbyEndsVouching)
	vouches := entry.Trusts && !entry.History.Behind && !entry.History.MayHaveHandedOver && !orders.HandoverStalls(entry, b.peer.WitnessEntry) && (followed || !vouchOnlyIfFollowed)
	// The witness may hide a takeover, so the other site is asked before the listener opens and after a refused release.
	hidden := vouches && (l.vouched.IsZero() || refusal != "") && listenerAsksPeer && l.refuseAfterTakeover(b) != ""
	l.locked(func() {
		l.timeout = timeout
		noteStart(&l.peerAloneSince, !b.peer.Destination.Follows() && !b.peer.IsRestoredStandby(), sent)
		if hidden {
			l.vouched = time.Time{}
		} else if vouches {
			l.vouched = sent
		}
	})
	if b.stranger != nil {
		l.publish(l.notReady(b.stranger))
	} else {
		l.publish(l.qualify(l.explainHistory(l.assess(entry, b.peer.WitnessEntry, timeout), entry, b.peer.WitnessEntry), entry.Fitness, b.peer.Fitness))
	}
	if wanted == nil || refusal != "" {
		l.resolveSplit(entry, b.peer.WitnessEntry, timeout)
		return l.refused(wanted, consent, refusal)
	}
	switch wanted.kind {
	case release:
		l.settling.voidConfirmations()
		// The site is no longer isolated. If the mirror registered again before watchGates said so, the listener would close.
		l.history.served = true
		l.Site.ReportContact(image.InContact)
	case failover:
		consent.HasSettings = l.hasSettings(b.peer.WitnessEntry)
		l.letSourceYield(b, timeout)
	case takeover: // the pair keeps its roles
	}
	ctx, cancel = l.env.WithTimeout(l.ctx, actTimeout)
	defer cancel()
	if err := wanted.act(ctx, consent); err != nil {
		return l.refused(wanted, consent, fmt.Sprintf("the site has not confirmed the %s (%v)", wanted.kind, err))
	}
	l.history.overridden = l.history.overridden || wanted.kind == release && !consent.Automatic
	return nil
}
