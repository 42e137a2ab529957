package mirror

import (
	"cmp"
	"fmt"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// Why a claim ended.
const (
	reasonOperator = int8(1)
	reasonReleased = int8(2)
	reasonFailing  = int8(3)
	reasonReset    = int8(4)
	reasonOther    = int8(5)
)

// demote is the saga of C6: nothing is claimed any more, then Unregister is sent until it is answered, and
// only then does the topic return to async fetches: until the source has un-gated, its acks wait for our
// floors (F24). Any demotion tells the source, or it would gate on a mirror that no longer reports (F25).
func (w *turn) demote(reason int8, release core.ReleaseNumber, text string) {
	ev := TopicUnclaimed{Topic: w.t.Topic, Reason: reason, Release: release, Text: text}
	// The notice of a release can overtake the response to a Register that ran into it.
	missed := reason == reasonReleased && w.s.witnessed && w.t.phase() == Registering
	if reason != reasonOperator {
		ev.RetryAttempt = w.t.nextAttempt(missed)
	}
	if unclaimFirst {
		w.happen(ev)
	}
	if reason != reasonOperator {
		w.delayAfter(missed)
	}
	// A switchover's outcome may be that the source has handed over, and an Unregister under a newer number would hide it:
	// nobody would take the topic's writes (C8).
	waits := w.t.Pending == pendingSwitchover && outcomeBeforeUnregister
	if w.t.Standing && demotionUnregisters && !waits {
		w.issue(pendingUnregister)
		return
	}
	w.tell()
}

// decideReleased obeys an explicit RELEASED(n), unless it is older than what the newest Register has answered:
// a late notice must not demote a registration that already recovered from it (C5, model K3).
func (s *State) decideReleased(now core.Now, c ReportReleased) (out outcome) {
	for _, t := range s.among(c.Topics) {
		if c.Ended != 0 && c.Ended == t.Epoch && (t.phase() == Arming || t.phase() == Sync) {
			w := s.turn(now, t)
			w.demote(reasonFailing, 0, "the writes have moved since this registration, or a later one has replaced it, recovering")
			w.into(&out)
		}
		if c.Ended != 0 || c.Number <= t.Echoed && ignoreStaleRelease || t.phase() == Stopped {
			continue
		}
		w := s.turn(now, t)
		switch p := t.phase(); {
		case obeyRelease && p.claims():
			w.demote(reasonReleased, c.Number, "released by the source, recovering")
		case c.Number > t.Release:
			w.happen(ReleaseNoted{Topic: t.Topic, Release: c.Number})
		}
		w.into(&out)
	}
	return out
}

// decideLifted forgets the refusals of topics on their way back: a held recovery backs off up to a minute, for as
// long as it takes, and must not sit that minute out once the source is willing (C4).
func (s *State) decideLifted(c ReportLifted) (out outcome) {
	for _, t := range s.among(c.Topics) {
		if t.phase() != CatchingUp || t.RetryAttempt == 0 {
			continue
		}
		if noticeEndsBackOff {
			out.Events = append(out.Events, RetriesForgotten{Topic: t.Topic})
		}
	}
	return out
}

// demoteFailing is the draft's rule for a source that does not name its release: every partition has been
// refused for the time-out. A partition with another error says nothing of the registration and does not keep
// the rule from firing, or one dead leader would hold 99 released partitions in a false SYNC (F22).
func (w *turn) demoteFailing() bool {
	t := w.t
	if p := t.phase(); p != Arming && p != Sync && (p != Registering || countAfterAnswer) {
		return false
	}
	refused := 0
	for _, l := range t.live {
		switch {
		case l.refusedAt != 0 && l.propagating && t.Epoch != 0 && slowLeaderKeepsGate:
			// A source that numbers its registrations says this only while it has ours. An Unregister would let it
			// acknowledge alone, although nobody has released the mirror.
		case l.failedAt == 0 && l.refusedAt != 0 && w.now.Mono-l.refusedAt >= w.s.demoteNs():
			refused++
		case l.failedAt != 0 && otherErrorsDoNotBlock:
		default:
			return false
		}
	}
	if refused == 0 {
		return false
	}
	w.demote(reasonFailing, 0, fmt.Sprintf("the source refused sync fetches of %d of %d partitions for %d s", refused, len(t.live), w.s.demoteNs()/1e9))
	return true
}

// decideUnregisterAnswer ends the saga. Unless the source says "ask again" or denies the request, it does not gate any
// more: applied, or it does not know the topic. "Superseded" means that the journal was restored (C6, K5).
func (s *State) decideUnregisterAnswer(now core.Now, c UnregisterAnswered) outcome {
	t := s.topics[c.Topic]
	if t == nil || t.Pending != pendingUnregister && t.Pending != pendingStop || c.Generation != t.Generation {
		return outcome{}
	}
	w := s.turn(now, t)
	switch {
	case t.Pending == pendingStop:
		w.ungated(c)
	case c.Newest != 0:
		if supersededIsAnAnswer {
			w.overtaken(c.Newest, c.Fresh)
		}
	case !isAnswer(c.Code):
	case t.gatedDespite(c):
		w.happen(unregisterDenied{id: t.Topic, text: cmp.Or(c.Text, c.Code.Name())})
	case c.Code != perr.None && !supersededIsAnAnswer:
	default:
		if !unclaimFirst && (t.phase() == Arming || t.phase() == Sync) {
			w.happen(TopicUnclaimed{Topic: t.Topic, Reason: reasonOperator})
		}
		w.happen(CommandSettled{Topic: t.Topic, Code: int16(c.Code)})
		w.tell()
	}
	return w.out
}

// unregisterDenied is the volatile event of a denial. The request is repeated, so it succeeds once the right is granted.
type unregisterDenied struct {
	id   core.TopicID
	text string
}

func (unregisterDenied) isEvent()              {}
func (unregisterDenied) isVolatile()           {}
func (e unregisterDenied) topic() core.TopicID { return e.id }

func (t *topic) unregisterDenied() bool { return t.Pending == pendingUnregister && t.denial != "" }

// gatedDespite reports whether the source has denied an Unregister and so may go on waiting for this mirror. It does not
// wait if it never admitted the mirror, has released it, or no longer has the topic.
func (t *topic) gatedDespite(c UnregisterAnswered) bool {
	denied := c.Code == perr.ClusterAuthorizationFailed || c.Code == perr.TopicAuthorizationFailed || c.Code == perr.ClusterMirrorAuthorizationFailed
	return denied && !t.Unadmitted && t.Release <= t.Echoed && !t.deleted() && denialIsNoUnregister
}

// isAnswer tells what the source decided from what it could not decide now. That it does not know the topic is
// a decision, although Kafka's clients retry the code (C6).
func isAnswer(c perr.Code) bool {
	return !c.Retriable() || c == perr.UnknownTopicId || c == perr.InconsistentTopicId
}

// decideBroken stops claiming a topic that cannot be mirrored on; the data stays. The source is told, since no
// floor of that partition will move any more.
func (s *State) decideBroken(now core.Now, t *topic, broken PartitionBroken) outcome {
	if t.phase() == Stopping || t.phase() == Stopped || t.Partitions[broken.Partition].Broken {
		return outcome{}
	}
	w := s.turn(now, t)
	w.happen(broken)
	w.withdraw()
	return w.out
}

// withdraw takes a standing registration back.
func (w *turn) withdraw() {
	if w.t.Standing && w.t.Pending == pendingNone && demotionUnregisters && !w.s.keepsGate(w.t) && !w.s.keepsOrphan(w.t) {
		w.issue(pendingUnregister)
		return
	}
	w.tell()
}

// decideReset gives the data a new incarnation: floors and arming of the old one are void (R2, R11).
func (s *State) decideReset(now core.Now, t *topic, c ReportReset) outcome {
	if t.phase() == Stopping || t.phase() == Stopped {
		return outcome{}
	}
	w := s.turn(now, t)
	p := t.phase()
	drawn := IncarnationDrawn{Topic: t.Topic, Incarnation: c.Fresh}
	if gap := c.Skipped; gap.To > gap.From {
		drawn.Partition, drawn.SkippedFrom, drawn.SkippedTo, drawn.SkippedAtMs = c.ID.Index, gap.From, gap.To, now.Wall
	}
	if c.KeepGate && recopyKeepsGate {
		w.rearm(drawn, fmt.Sprintf("partition %d: %s", c.ID.Index, c.Text))
		return w.out
	}
	w.happen(drawn)
	if p.claims() {
		w.demote(reasonReset, 0, c.Text)
	} else {
		w.tell()
	}
	return w.out
}
