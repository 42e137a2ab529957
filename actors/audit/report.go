package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"lockstep/actors/core"
)

// Report is the coverage and history of a period, with the chain heads that tie it to the journals.
type Report struct {
	Coverage
	Sites   []core.ClusterID `json:"sites"`
	Query   Query            `json:"query"`
	History []Record         `json:"history"`
	Heads   []Head           `json:"heads"`
}

// Seal makes a report. It reads and checks every byte of the journals.
func Seal(ctx context.Context, sources []Source, q Query) (r Report, err error) {
	if r.Coverage, err = Cover(ctx, sources, q); err != nil {
		return r, err
	}
	history, err := History(ctx, sources, q)
	if err != nil {
		return r, err
	}
	// The heads come last, so that they cover everything above.
	all, outcome, err := gather(ctx, sources, KindHeads, Query{}, OK)
	r.Query, r.History = q, history.Records
	r.addProblems(append(outcome.Problems, history.Problems...)...)
	for _, e := range all {
		r.Sites, r.Heads = append(r.Sites, e.Site), append(r.Heads, e.Heads...)
	}
	return r, err
}

// Verification is the result of Verify.
type Verification struct {
	Outcome
	Heads []Head `json:"heads"`
}

// Verify checks that the journals are intact, still contain a report's chain heads, and still support its timeline.
func Verify(ctx context.Context, sources []Source, r Report) (Verification, error) {
	if len(r.Heads) == 0 {
		return Verification{}, errors.New("the report has no chain heads, because its journals could not be read: make a new one")
	}
	all, outcome, err := gather(ctx, sources, KindHeads, Query{Heads: r.Heads}, OK)
	v := Verification{outcome, []Head{}}
	if err != nil {
		return v, err
	}
	for _, site := range r.Sites {
		if !slices.ContainsFunc(all, func(e Evidence) bool { return e.Site == site }) {
			v.addProblems(fmt.Sprintf("the report also covers site %s: pass its directories or its address", site))
		}
	}
	for _, e := range all {
		for _, h := range e.Heads {
			v.Verdict, v.Heads = worse(v.Verdict, h.Verdict), append(v.Heads, h)
		}
		if len(e.Heads) > 0 && !slices.ContainsFunc(e.Heads, func(h Head) bool { return h.Verdict != Recycled }) {
			v.addProblems(fmt.Sprintf("all chain heads of %s were in segments that have been recycled", e.Site))
		}
	}
	if len(v.Problems) > 0 {
		return v, nil
	}
	now, err := Cover(ctx, sources, r.Query)
	for _, reported := range r.Topics {
		i := slices.IndexFunc(now.Topics, func(t TopicCoverage) bool { return t.Topic == reported.Topic })
		if i < 0 {
			v.addProblems(append(now.Problems, "the journals no longer know topic "+reported.Name)...)
			continue
		}
		v.checkTimeline(reported, now.Topics[i])
	}
	return v, err
}

// checkTimeline looks for time that the report calls protected and the journals do not.
func (v *Verification) checkTimeline(reported, now TopicCoverage) {
	settled := reported.ToMs - 2*weakTallyMs // entries about the last moments may have been in flight
	for _, was := range reported.Intervals {
		for _, is := range now.Intervals {
			if from := max(was.FromMs, is.FromMs); was.State == Protected && is.State != Protected && from < min(was.ToMs, is.ToMs, settled) {
				v.addProblems(fmt.Sprintf("the report shows %s as PROTECTED at %s, but the journals show %s", reported.Name, FormatTime(from), is.State))
				if is.State == Unprotected && !is.Indirect {
					v.Verdict = Altered
				}
			}
		}
	}
}
