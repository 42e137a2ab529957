package witness

import (
	"cmp"
	"context"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

// process is what a Site tells of this process, without a controller and without a disk.
type process interface {
	Confirm(reply func(broker.Stamp, error))
	Fenced() error
	HungVolume(limit time.Duration) error
	BlockedByFullVolume(image.Partition) error
}

// health is what the sentry shares. The service's mutex guards it.
type health struct {
	unfit  string // why the site cannot commit the mirror's records; only a controller sets it
	yields bool   // the standby is about to take over for that reason, or has done so

	confirming  bool
	confirmedAt time.Time // when the newest request left that a controller confirmed
}

// sentry runs in every process. It judges the site's fitness, and closes the process's service listener when the
// controller cannot (V32). It never waits for the journal.
type sentry struct {
	*Service
	ctx     context.Context
	timeout time.Duration
	peerID  core.ClusterID
	askedAt time.Time // when the mirror last gave those two

	blockedSince, unfitSince time.Time
	peer                     orders.WitnessEntry // as read during the current trouble
	readAt                   time.Time
	isolatedAt               time.Time // when this process last found the site cut off from the other one
}

// Start runs the part of the service that needs no controller, until Close.
func (s *Service) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	s.stopSentry = cancel
	s.locked(func() { s.health.confirmedAt = s.started })
	w := &sentry{Service: s, ctx: ctx, timeout: mirror.DefaultFailoverTimeoutMs * time.Millisecond}
	s.sentry.Go(s.env, func() {
		for w.check(); s.env.WaitFor(period(w.timeout)/2, ctx.Done()) == shell.TimedOut; {
			w.check()
		}
	})
}

// Close undoes Start. The service may be nil.
func (s *Service) Close() {
	if s != nil {
		s.stopSentry()
		s.sentry.Wait(s.env)
	}
}

func (w *sentry) check() {
	t, img, headless := w.current(), w.Site.Newest(), w.withoutController()
	hung := w.Site.HungVolume(w.timeout / 2)
	unfit := ""
	if t != nil && w.Store != nil {
		unfit = w.judge(img, hung)
	}
	w.locked(func() { w.health.unfit = unfit })

	var closed string
	var yields bool
	isolated := w.staysIsolated(t)
	switch lost := (headless >= w.timeout/2 || isolated) && closedWithoutController; {
	case lost && headless >= w.timeout && w.Site.Fenced() != nil:
		closed = "this node is cut off from its site"
	case (lost || unfit != "" || hung != nil) && !w.gated(img):
	case lost:
		closed = w.closesWithoutController(img, headless, isolated)
	case unfit != "" || hung != nil:
		closed, yields = w.closesWhileUnfit(t, unfit, hung)
	default:
		w.peer, w.readAt = orders.WitnessEntry{}, w.env.Now()
		w.learnSettings(t)
	}
	w.locked(func() { w.health.yields = yields })
	w.CloseListener(closed)
}

// withoutController returns how long no controller has confirmed this process, and asks for the next confirmation.
func (w *sentry) withoutController() time.Duration {
	now, ask := w.env.Now(), false
	w.locked(func() { ask, w.health.confirming = !w.health.confirming, true })
	if ask {
		w.Site.Confirm(func(_ broker.Stamp, err error) {
			w.locked(func() {
				if w.health.confirming = false; err == nil {
					w.health.confirmedAt = now
				}
			})
		})
	}
	var confirmedAt time.Time
	w.locked(func() { confirmedAt = w.health.confirmedAt })
	return now.Sub(confirmedAt)
}

// staysIsolated reports whether this process has found the site isolated, and no controller has confirmed it since.
// Reports do not end that, because they may be late. A controller that loses etcd cannot publish what it has found.
func (w *sentry) staysIsolated(t *term) (stays bool) {
	w.locked(func() {
		if t != nil && t.isolated {
			w.isolatedAt = w.env.Now()
		}
		stays = t == nil && w.Store != nil && !w.isolatedAt.Before(w.health.confirmedAt)
	})
	return stays && isolationOutlastsController
}

// learnSettings keeps the timeout and the name of the other site for the time when nobody can be asked.
func (w *sentry) learnSettings(t *term) {
	if t != nil && w.Store != nil {
		w.locked(func() { w.timeout, w.peerID = t.timeout, cmp.Or(t.peerKey.Cluster, w.peerID) })
	} else if w.peerID == "" && w.Store != nil || w.env.Since(w.askedAt) >= w.timeout {
		if timeout, peerID, err := w.readMirror(w.ctx); err == nil {
			w.timeout, w.peerID, w.askedAt = timeout, peerID, w.env.Now()
		} else if w.askedAt.IsZero() {
			w.askWitnessForSettings()
		}
	}
}

// askWitnessForSettings serves a node that has lost its controller right after it started.
func (w *sentry) askWitnessForSettings() {
	img := w.Site.Newest()
	for _, p := range img.Patterns {
		if p.Key.Mirror == w.Mirror {
			w.peerID = cmp.Or(w.peerID, p.Key.Cluster)
		}
	}
	for _, registrations := range shell.Entries(w.env, img.Sync) {
		for _, g := range registrations.Gates {
			if g.Key.Mirror == w.Mirror {
				w.peerID = cmp.Or(w.peerID, g.Key.Cluster)
			}
		}
	}
	if w.readWitness("") && w.peer.TimeoutMs >= mirror.MinFailoverTimeoutMs {
		w.timeout = sharedTimeout(0, w.peer)
	}
}

// judge says why the site is unfit, or returns "". An election or a new topic blocks a partition for a moment only.
func (w *sentry) judge(img *image.Image, hung error) (unfit string) {
	blocked := w.blockedPartition(img)
	noteStart(&w.blockedSince, blocked != "", w.env.Now())
	if hung != nil {
		unfit = hung.Error()
	} else if blocked != "" && w.env.Since(w.blockedSince) >= period(w.timeout) {
		unfit = blocked
	}
	noteStart(&w.unfitSince, unfit != "", w.env.Now())
	return unfit
}

// noteStart keeps in since the time from which a condition has held, or zero.
func noteStart[T comparable](since *T, holds bool, now T) {
	if never := *new(T); !holds {
		*since = never
	} else if *since == never {
		*since = now
	}
}

// gated reports whether the other site could take over, as far as this process has heard.
func (w *sentry) gated(img *image.Image) bool {
	for id := range img.Sync {
		if w.gates(img, id) {
			return true
		}
	}
	return routing.GatesNewTopics(w.Mirror, img)
}

const (
	takenOver = "the other site has taken over"
	unheard   = "this node has no controller and does not hear from the other site, which may have taken over"
)

func (w *sentry) closesWithoutController(img *image.Image, headless time.Duration, isolated bool) (reason string) {
	read := w.readWitness("")
	// Reports over NATS can be late, so only the witness can keep the listener of such a node open beyond the timeout.
	blind := !read && headless >= w.timeout && w.env.Since(w.readAt) >= w.timeout/2
	switch overdue := headless >= w.patience(w.timeout); {
	case !w.peer.Destination.Follows():
		return takenOver
	case isolated && !read:
		return unheard
	case (headless >= w.timeout || !read && w.Store != nil) && w.silence(img) >= w.timeout:
		if !isolated { // a later time would outdate the confirmation that is in flight
			w.isolatedAt = w.env.Now()
		}
		return unheard
	case w.Store != nil && (overdue && w.peer.Fitness.Replaces || blind):
		return "this node has no controller, and the other site may have taken over"
	}
	return ""
}

func (w *sentry) closesWhileUnfit(t *term, unfit string, hung error) (reason string, yields bool) {
	w.readWitness(unfit)
	var isolated bool
	w.locked(func() { isolated = t != nil && t.isolated })
	switch {
	case !w.peer.Destination.Follows():
		return takenOver, unfit != ""
	case unfit != "" && w.peer.Fitness.Replaces && w.env.Since(w.unfitSince) >= w.patience(w.timeout) && unfitSourceCloses:
		return "this site leaves the writes to the other one, because " + unfit, true
	case hung != nil && isolated: // the controller cannot publish that
		return "this site is isolated, and " + hung.Error(), false
	}
	return "", false
}

// readWitness updates the other site's entry. It also adds unfit to this site's, because a hung disk can keep the loop
// from writing. That write repeats the loop's beat and bits, so it vouches for nothing.
func (w *sentry) readWitness(unfit string) (read bool) {
	if w.Store == nil || w.peerID == "" {
		return false
	}
	ctx, cancel := w.env.WithTimeout(w.ctx, min(storeTimeout, w.timeout/4))
	defer cancel()
	own, peer, err := w.read(ctx, w.peerID)
	if err != nil {
		return false
	}
	// A witness that was emptied or restored has lost a takeover, which a site with a hung disk has not journaled either.
	if lost := peer.Run == "" || peer.Run == w.peer.Run && peer.Beat < w.peer.Beat; !lost || w.peer.Destination.Follows() || !sentryRemembersTakeover {
		w.peer = peer.WitnessEntry
	}
	w.readAt = w.env.Now()
	var run string
	w.locked(func() {
		if w.term != nil {
			run = w.term.run
		}
	})
	if next := own.WitnessEntry; unfit != "" && next.Fitness.Unfit == "" && run != "" && next.Run == run {
		next.Fitness.Unfit = unfit
		_ = w.write(ctx, orders.WitnessSeries{}, own, peer, next) // the next check repeats it
	}
	return true
}

// silence is the time since the mirror last reported to a leader that this process knows of.
func (w *sentry) silence(img *image.Image) time.Duration {
	now := w.Site.Now().Mono
	newest := now - int64(w.env.Since(w.started))
	for id := range img.Sync {
		topic, exists := img.Topic(id)
		for i := 0; exists && i < len(topic.Partitions); i++ {
			status, led := w.Site.LeaderStatus(core.PartitionID{Topic: id, Index: int32(i)})
			if !led || status.Gates == nil {
				continue
			}
			for _, g := range status.Gates.Gates {
				if w.Mirror.Covers(g.Key.Mirror) && g.LastReport != 0 {
					newest = max(newest, g.LastReport)
				}
			}
		}
	}
	return time.Duration(now - newest)
}
