package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lockstep/actors/core/invariants"
)

// failure is a broken promise in an operator run. Its ID is its kind: the invariant, and words that tell its causes apart.
type failure struct {
	invariants.Violation
	at int64
}

// fail notes a failure and lets the run go on, so that it does not hide the others.
func (w *world) fail(kind, format string, args ...any) {
	if w.violation != nil || slices.ContainsFunc(w.failures, func(f failure) bool { return f.ID == kind }) {
		return
	}
	f := failure{invariants.Violation{ID: kind, Text: fmt.Sprintf(format, args...)}, w.now}
	w.failures = append(w.failures, f)
	w.sayState()
	if w.say("FAILURE %s", &f.Violation); kind == w.wanted {
		w.violation = &f.Violation
	}
}

// judge sets the violation of an operator run: the failure that its replay asks for, or the first if it asks for none.
func (r *Result) judge() {
	r.Violation = nil
	for _, f := range r.Failures {
		if f.ID == r.Failure || r.Failure == "" {
			r.Violation, r.At = &f.Violation, f.at
			return
		}
	}
}

var particulars = regexp.MustCompile(`(cluster )?dc\d|topics? "?\S*app-\S*|\S*app-\S*|\S*\d\S*|\b(dr|back|third)\b\S*`)

// gist reduces a message of the product to its first words without names and numbers, for use in a kind.
func gist(message string) string {
	const most = 7
	words := strings.Fields(strings.NewReplacer(":", "", ",", "", ";", "").Replace(particulars.ReplaceAllString(message, "")))
	return strings.Join(words[:min(len(words), most)], " ")
}

// timings is how many schedules a replay gets to show its failure. Any change to the product changes the schedule.
const timings = 12

// reproduce plays a replay until it shows its failure.
func reproduce(r Replay) (result Result) {
	for range timings {
		if result = play(r); result.Violation != nil || r.Failure == "" || r.Steps == nil {
			break
		}
		r.Timing++
	}
	return result
}

// sayState adds the topics and the mirrors of each site to the narrative.
func (w *world) sayState() {
	if !w.tells || w.ops == nil {
		return
	}
	for _, s := range w.sites {
		img := s.proc.newest
		for _, id := range sortedTopics(img.Topics) {
			t := img.Topics[id]
			var replicas []string
			for _, p := range t.Partitions {
				replicas = append(replicas, fmt.Sprintf("%d of %v in epoch %d", p.Leader, p.ISR, p.LeaderEpoch))
			}
			w.say("state: %s has %s, led by %s; %+v", s.id, t.Name, strings.Join(replicas, ", "), img.Sync[id])
		}
		for _, p := range img.Patterns {
			w.say("state: %s has the patterns %+v of %s; released %t, contact %d", s.id, p.Selector.Selection, p.Key, p.Released, img.Contact)
		}
		for _, d := range mirrorsOf(s) {
			w.say("state: %s mirrors %s as %s: %+v", s.id, d.SourceCluster, d.Mirror, d.Patterns)
			for _, t := range d.Topics {
				w.say("state:     %s is %s %s", t.Name, t.State, t.ErrorMessage)
			}
		}
	}
}
