package auditpage

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"lockstep/actors/audit"
)

// Label tells a deleted topic from its successor.
func Label(t audit.TopicCoverage) string {
	if t.Deleted {
		return t.Name + " (deleted)"
	}
	return t.Name
}

// ProtectedShare rounds down, so that only complete coverage shows as 100%.
func ProtectedShare(t audit.TopicCoverage) string {
	if t.ToMs <= t.FromMs {
		return "-"
	}
	var protected int64
	for _, in := range t.Intervals {
		if in.State == audit.Protected {
			protected += in.ToMs - in.FromMs
		}
	}
	return fmt.Sprintf("%g%%", float64(protected*100_000/(t.ToMs-t.FromMs))/1000)
}

// Length is the duration of an interval.
func Length(in audit.Interval) string {
	switch d := time.Duration(in.ToMs-in.FromMs) * time.Millisecond; {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%.1fd", d.Hours()/24)
	case d >= time.Minute:
		return d.Round(time.Second).String()
	default:
		return d.String()
	}
}

// Offsets is how many were acknowledged without protection, if a ledger says so.
func Offsets(in audit.Interval) string {
	if in.State != audit.Unprotected || in.Indirect {
		return "-"
	}
	return fmt.Sprint(in.Offsets)
}

// Names lists the first few topics.
func Names(topics []audit.Topic) string {
	const shown = 10
	var names []string
	for _, t := range topics[:min(len(topics), shown)] {
		names = append(names, cmp.Or(t.Name, t.ID))
	}
	if len(topics) > shown {
		names = append(names, fmt.Sprintf("and %d more", len(topics)-shown))
	}
	return strings.Join(names, ", ")
}

// Details says what a record of the history was about.
func Details(r audit.Record) string {
	var parts []string
	for _, part := range [][2]string{{"mirror ", r.Mirror}, {"topic ", Names(r.Topics)}, {"", r.Detail}, {"from ", r.Client}} {
		if part[1] != "" {
			parts = append(parts, part[0]+part[1])
		}
	}
	if r.Omitted > 0 {
		parts = append(parts, fmt.Sprintf("%d similar requests omitted", r.Omitted))
	}
	return strings.Join(parts, "; ")
}

// Chain names the chain of a head within its site.
func Chain(h audit.Head) string {
	if h.Broker == 0 {
		return h.Chain
	}
	return fmt.Sprintf("%s of broker %d", h.Chain, h.Broker)
}

// IsLedger reports whether a head is one of the many that belong to a partition.
func IsLedger(h audit.Head) bool {
	return h.Chain != audit.ChainJournal && h.Chain != audit.ChainHistory
}
