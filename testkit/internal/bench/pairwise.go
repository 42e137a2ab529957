package bench

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// tolerance is how much worse than the other binary a row may be.
const tolerance = 0.05

const otherBuild = "other build"

// pairwise runs a case with this build and with --against in turn. Every sample gets new processes, so that the
// range includes the variation from one start to the next.
func (r run) pairwise(body func(run)) (err error) {
	once := *r.Command
	once.Rounds = 1
	var rows [2][]row
	r.interleave(len(rows), func(i int) {
		fmt.Println([]string{"This build:", "The other build:"}[i])
		side := run{Command: &once, report: &report{}, binary: []string{"", r.Against}[i], multiNode: r.multiNode}
		err = errors.Join(err, side.inJob(body))
		rows[i] = append(rows[i], side.report.Rows...)
	})
	fmt.Println("Compared:")
	for _, result := range compareBuilds(rows[0], rows[1]) {
		r.report.put(result)
		fmt.Println(result)
	}
	return err
}

// dividedBy pairs the samples by round, and leaves out those without a finite ratio.
func (s samples) dividedBy(baseline samples) (ratios samples) {
	for i := range min(len(s), len(baseline)) {
		if baseline[i] != 0 {
			ratios = append(ratios, s[i]/baseline[i])
		}
	}
	return ratios
}

// compareBuilds pools the samples of equally named rows. A row's ratio is the median of those of its rounds, because a
// shared host is slow for minutes at a time, and the two samples of a round are taken within seconds.
func compareBuilds(ours, others []row) (compared []row) {
	pool := func(rows []row, name string) (all samples) {
		for _, r := range rows {
			if r.Name == name {
				all = append(all, r.Samples...)
			}
		}
		return all
	}
	for _, r := range ours {
		baseline := pool(others, r.Name)
		if len(baseline) == 0 || slices.ContainsFunc(compared, func(c row) bool { return c.Name == r.Name }) {
			continue
		}
		result := newRow(r.Group, r.Name, r.Unit, pool(ours, r.Name))
		if ratios := result.Samples.dividedBy(baseline); len(ratios) > 0 {
			result.Baseline, result.Ratio = otherBuild, ratios.median()
		}
		switch {
		case result.Baseline == "":
		case strings.HasSuffix(r.Unit, "/s"):
			result = result.atLeast(1 - tolerance)
		default:
			result = result.atMost(1 + tolerance)
		}
		compared = append(compared, result, newRow(r.Group, r.Name, r.Unit, baseline).of(otherBuild))
	}
	return compared
}
