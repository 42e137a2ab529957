package mirror

import (
	"fmt"
	"strings"

	"lockstep/actors/core"
)

// accept lets a diverged topic follow its source again: the operator has decided that the source's history counts.
// What is here beyond it is cut, into quarantine first; what was promised of this data ends with its incarnation
// (R2, R11, F43). The other way out is a stop, which keeps this copy.
func (w *turn) accept(fresh core.Incarnation) (warning string) {
	listed := w.t.brokenText()
	w.happen(SourceAccepted{Topic: w.t.Topic, Session: w.t.Session + 1, Incarnation: fresh})
	w.withdraw()
	warning = fmt.Sprintf("partitions %v of topic %q follow cluster %s again; truncated records are kept in quarantine (clusterctl journal quarantine)", w.t.accepting(), w.t.Name, w.s.source)
	if w.t.Paused {
		warning += "; the topic is paused, so more records may move there after --resume: " + listed
	}
	return warning
}

// decideProgress ends the acceptance of a partition that stands under its source's history: the next cut is judged by
// R11 again.
func (s *State) decideProgress(now core.Now, t *topic, c ReportProgress) outcome {
	w := s.turn(now, t)
	w.checkTombstones(c)
	w.followSuccessor(c)
	w.extendDrain(c)
	t = w.t
	if t.phase() == Async && t.live[c.ID.Index].refusedAt != 0 {
		w.happen(FailuresForgotten{Topic: t.Topic}) // no sync fetch will follow that could clear the refusal
	}
	progress := ProgressReported{Report: c, At: now.Mono, AtWall: now.Wall}
	durabilityChanged := c.Stated && c.Unsynced != t.SourceUnsynced
	if !durabilityChanged && !t.restsOnAnswers() && !t.Partitions[c.ID.Index].Accept {
		return w.endWith(progress)
	}
	w.happen(progress)
	if durabilityChanged {
		w.happen(SourceDurabilitySeen{Topic: t.Topic, Unsynced: c.Unsynced})
		if c.Unsynced && s.provenOnly(t) && refuseBelowMinClass && t.phase().claims() {
			w.demote(reasonOther, 0, unsyncedText)
			return w.out
		}
	}
	if t.restsOnAnswers() {
		w.answered(c)
	}
	if t.Partitions[c.ID.Index].Accept && c.SourceEpoch == c.Adopted && acceptOnce {
		w.happen(SourceFollowed{Topic: t.Topic, Partition: c.ID.Index})
		w.fetch()
	}
	return w.out
}

func (t *topic) acceptSource(ev SourceAccepted) {
	for i := range t.Partitions {
		t.Partitions[i].Accept = t.Partitions[i].Broken
	}
	t.newData(ev.Incarnation)
	t.recover(ev.Session)
	t.acceptedIn = ev.Session
}

func (t *topic) accepting() (list []int32) {
	for i, p := range t.Partitions {
		if p.Accept {
			list = append(list, int32(i))
		}
	}
	return list
}

func (t *topic) diverged() (list []int32) {
	if t.phase() != Diverged {
		return nil
	}
	for i, p := range t.Partitions {
		if p.Broken {
			list = append(list, int32(i))
		}
	}
	return list
}

// listedFrom returns the limits of the pending acceptances, or nil if there are none.
func (t *topic) listedFrom() (limits map[int32]core.Offset) {
	for i, p := range t.Partitions {
		if p.Accept && p.ListedFrom > 0 {
			if limits == nil {
				limits = map[int32]core.Offset{}
			}
			limits[int32(i)] = p.ListedFrom
		}
	}
	return limits
}

// brokenText says what each diverged partition would give up, and for the first few also why.
func (t *topic) brokenText() string {
	const explained = 8
	var texts []string
	for i, p := range t.Partitions {
		switch {
		case !p.Broken:
		case len(texts) < explained:
			texts = append(texts, fmt.Sprintf("partition %d: %s", i, p.Text))
		default:
			texts = append(texts, fmt.Sprintf("partition %d from offset %d", i, p.ListedFrom))
		}
	}
	return strings.Join(texts, "; ")
}
