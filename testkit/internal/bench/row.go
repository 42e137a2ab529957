package bench

import (
	"fmt"
	"slices"
	"strings"
)

// row is one result. Its target applies to Ratio if it has a baseline, and otherwise to Median. A target of 0 means none.
type row struct {
	Group    string  `json:"group"`
	Name     string  `json:"name"`
	Peer     bool    `json:"peer,omitempty"`
	Unit     string  `json:"unit"`
	Samples  samples `json:"samples"`
	Median   float64 `json:"median"`
	Baseline string  `json:"baseline,omitempty"`
	Ratio    float64 `json:"ratio,omitempty"`
	OfLimit  float64 `json:"ofLimit,omitempty"` // Median as a share of what the bare disk takes
	AtMost   float64 `json:"atMost,omitempty"`
	AtLeast  float64 `json:"atLeast,omitempty"`
}

func newRow(group, name, unit string, s samples) row {
	return row{Group: group, Name: name, Unit: unit, Samples: s, Median: s.median()}
}

func (r row) over(baseline string, value float64) row {
	if value != 0 { // JSON cannot hold an infinite ratio
		r.Baseline, r.Ratio = baseline, r.Median/value
	}
	return r
}

func (r row) limitedBy(limit samples) row { r.OfLimit = r.Median / limit.median(); return r }

// of marks the row as a peer's.
func (r row) of(peer string) row {
	r.Name, r.Peer = r.Name+", "+peer, true
	return r
}

func (r row) String() string { return fmt.Sprintf("%-60s %s  %s", r.Name, r.measured(), r.relative()) }

func (r row) atMost(target float64) row  { r.AtMost = target; return r }
func (r row) atLeast(target float64) row { r.AtLeast = target; return r }

func (r row) measured() string {
	text := figure(r.Median) + " " + r.Unit
	if len(r.Samples) > 1 {
		text += fmt.Sprintf(" (%s to %s)", figure(slices.Min(r.Samples)), figure(slices.Max(r.Samples)))
	}
	return text
}

func (r row) relative() string {
	var ratios []string
	if r.Baseline != "" {
		ratios = append(ratios, fmt.Sprintf("%.2f x %s", r.Ratio, r.Baseline))
	}
	if r.OfLimit > 0 {
		ratios = append(ratios, fmt.Sprintf("%.2f x the limit", r.OfLimit))
	}
	return strings.Join(ratios, ", ")
}

func (r row) verdict() string {
	value, unit := r.Median, r.Unit
	if r.Baseline != "" {
		value, unit = r.Ratio, "x"
	}
	outcome := map[bool]string{true: "met", false: "**missed**"}
	switch {
	case r.AtMost > 0:
		return fmt.Sprintf("at most %s %s: %s", figure(r.AtMost), unit, outcome[value <= r.AtMost])
	case r.AtLeast > 0:
		return fmt.Sprintf("at least %s %s: %s", figure(r.AtLeast), unit, outcome[value >= r.AtLeast])
	}
	return ""
}

// figure keeps three significant digits, or all of a larger whole number.
func figure(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
