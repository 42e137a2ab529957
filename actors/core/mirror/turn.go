package mirror

import (
	"lockstep/actors/core"
)

type outcome = core.Outcome[Event, Effect]

// Times of the saga, in ns.
const (
	tickNs        = int64(200e6)
	resendFirstNs = int64(200e6)
	resendMostNs  = int64(5e9)
	noticeCostNs  = int64(1e6)   // each topic adds this to the pause between failover notices
	backOffNs     = int64(500e6) // doubling with every refusal
	backOffMostNs = int64(60e9)
	driveNs       = int64(1e9) // unanswered asks of a topic are repeated
	stopTellNs    = int64(5e9) // what the one Unregister of a stop is given
	drainMostNs   = int64(30e9)
)

// turn is one decision about one topic: events are applied to a copy at once, so that effects can be derived
// from what will be true once they are on disk.
type turn struct {
	s   *State
	now core.Now
	t   *topic
	out outcome

	ownsPartitions, ownsLive bool // the slice of t is no longer shared with the state
}

func (s *State) turn(now core.Now, t *topic) *turn {
	draft := *t
	return &turn{s: s, now: now, t: &draft}
}

// restart reuses the turn for another topic. A turn for each would be most of the garbage of an idle mirror.
func (w *turn) restart(t *topic) {
	*w.t = *t
	*w = turn{s: w.s, now: w.now, t: w.t}
}

// happen applies events to the copy and adds them to the outcome.
func (w *turn) happen(events ...Event) {
	for _, ev := range events {
		w.unshare(ev)
		w.t.apply(ev)
	}
	w.out.Events = append(w.out.Events, events...)
}

// do adds an effect, which is performed once the events are durable.
func (w *turn) do(e Effect) { w.out.Late = append(w.out.Late, e) }

// into adds the turn to an outcome.
func (w *turn) into(out *outcome) {
	out.Events = append(out.Events, w.out.Events...)
	out.Early = append(out.Early, w.out.Early...)
	out.Late = append(out.Late, w.out.Late...)
}

// tell publishes the topic's state to the image and updates its fetchers.
func (w *turn) tell() {
	w.do(Publish{Facts: w.s.facts(w.t)})
	w.fetch()
}

func (w *turn) fetch() {
	w.do(FetchTopic{
		Mirror: w.s.name, Config: w.s.config, SourceCluster: w.s.source, Topic: w.t.Topic, Name: w.t.Name,
		Partitions: int32(len(w.t.Partitions)), Session: w.t.Session, Mode: w.t.fetchMode(), Epoch: w.t.Epoch,
		Incarnation: w.t.Incarnation, FollowUnclean: w.t.FollowUnclean || w.s.config[FollowUncleanSetting] == "true", Accept: w.t.accepting(), ListedFrom: w.t.listedFrom(),
		Rejoins:   w.t.Rejoins,
		WantsSync: w.t.wants() == TypeSync, Unfetched: w.t.unfetched(), Claimed: w.t.claimed(),
		Unarmed: w.t.Clock == 0 && w.t.armed() == 0, Recopy: w.t.recopying(), Diverged: w.t.diverged(),
	})
}

// claimed reports whether the topic has a T, or can get one without another FetchTopic. A topic that was handed over
// claims nothing, so a log that has lost records may be cut and copied again.
func (t *topic) claimed() bool { return t.Clock != 0 && !t.drainsHandover() || t.phase().claims() }

// issue numbers a command, turns fetchers and floors to what the source may believe from now on, and sends it.
// The number is on disk before the message leaves: a destination that forgot it would give it to another
// command (C3, F16).
func (w *turn) issue(kind int8) {
	ev := CommandIssued{Topic: w.t.Topic, Kind: kind, Generation: w.t.Generation + 1}
	if kind == pendingRegister {
		ev.MinISR = w.minISR()
		if echoSeenRelease {
			ev.Echo = w.t.Release
		}
	}
	if kind == pendingSwitchover || kind == pendingRegister {
		ev.AtMs = w.now.Wall
	}
	w.happen(ev)
	w.tell()
	w.send(0)
}

// send carries the pending command once and says when it is due again.
func (w *turn) send(attempt int32) {
	longest := resendMostNs
	if w.t.Pending == pendingFailover {
		// An old source that returns may serve clients until it gets this notice. Only the cost of many topics delays it.
		longest = min(max(driveNs, int64(len(w.s.topics))*noticeCostNs), resendMostNs)
	}
	sent := CommandSent{Topic: w.t.Topic, Attempt: attempt, Due: w.now.Mono + doubling(resendFirstNs, longest, attempt)}
	if w.t.Pending == pendingStop {
		sent.Deadline = w.t.deadline
		if attempt == 0 {
			sent.Deadline = w.now.Mono + stopTellNs
		}
	}
	w.happen(sent)
	message := w.message()
	if journalBeforeSending {
		w.do(message)
	} else {
		w.out.Early = append(w.out.Early, message)
	}
}

func (w *turn) message() Effect {
	t := w.t
	switch t.Pending {
	case pendingSwitchover:
		send := SendSupersede{Mirror: w.s.name, Config: w.s.config, Topic: t.Topic, Name: t.Name, Generation: t.Generation, Era: t.Era + 1, Attempt: t.attempt}
		if t.IssuedAtMs != 0 { // release 0.3 did not store it
			send.AgeMs = max(w.now.Wall-t.IssuedAtMs, 0)
		}
		return send
	case pendingFailover:
		return SendSupersede{Mirror: w.s.name, Config: w.s.config, Topic: t.Topic, Name: t.Name, Generation: t.Generation, Era: t.Era, Failover: true, Attempt: t.attempt, Incarnation: t.Incarnation}
	case pendingRegister:
		return SendRegister{
			Mirror: w.s.name, Config: w.s.config, Topic: t.Topic, Name: t.Name, Generation: t.Generation,
			Echo: t.Echo, Recovery: t.Recovery, Incarnation: t.Incarnation, MinISR: t.MinISR, Partitions: int32(len(t.Partitions)), Attempt: t.attempt,
		}
	}
	return SendUnregister{
		Mirror: w.s.name, Config: w.s.config, Topic: t.Topic, Name: t.Name, Generation: t.Generation,
		Stop: t.Pending == pendingStop, Deadline: t.deadline, Attempt: t.attempt,
	}
}

// minISR is what this cluster requires of its partitions now; the source pins it (F32).
func (w *turn) minISR() (n int32) {
	n = 1
	for _, l := range w.t.live {
		n = max(n, l.progress.MinISR)
		if l.at == 0 {
			n = max(n, w.t.MinISR) // not measured since the start, so the last pin stands
		}
	}
	return n
}

// delay backs the next promotion off (C7): the first attempt after a refusal waits half a second, later ones
// twice as long each, at most a minute.
func (w *turn) delay() {
	if backOff {
		w.happen(PromotionDelayed{Topic: w.t.Topic, Until: w.now.Mono + doubling(backOffNs, backOffMostNs, max(0, w.t.RetryAttempt-1))})
	}
}

func doubling(first, most int64, n int32) int64 {
	for ; n > 0 && first < most; n-- {
		first *= 2
	}
	return min(first, most)
}
