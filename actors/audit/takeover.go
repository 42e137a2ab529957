package audit

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
)

// A destination can take over while its source is down or cut off, and the source learns of it late or never. So a
// source's ledger proves protection only up to its last contact with the destination.
const causeUnconfirmed = "UNCONFIRMED"

// noteContacts collects the times at which a partition's ledger shows that its mirrors were still following.
func (b *timelineBuilder) noteContacts(ranges []Range) {
	for i, r := range ranges {
		if len(r.Gates) == 0 {
			continue
		}
		b.contactsMs = append(b.contactsMs, r.CommitMs)
		if i > 0 && r.Epoch == ranges[i-1].Epoch && len(ranges[i-1].Gates) == 0 { // a mirror has just registered
			b.contactsMs = append(b.contactsMs, r.FirstMs)
		}
		if i == len(ranges)-1 {
			heard := int64(forever)
			for _, g := range r.Gates {
				heard = min(heard, b.heard[core.MirrorKey{Cluster: g.Site, Mirror: g.Mirror}])
			}
			b.heardMs = max(b.heardMs, heard)
		}
	}
}

// addUnconfirmed marks the time from the last contact to each sign of a takeover, and to the end of the journal.
func (b *timelineBuilder) addUnconfirmed() {
	mark := func(from, to int64) {
		for _, ms := range b.contactsMs {
			if ms <= to {
				from = max(from, ms)
			}
		}
		b.add(rankUnconfirmed, Interval{FromMs: from + 1, ToMs: to, State: Unknown, Cause: causeUnconfirmed,
			Reason: fmt.Sprintf("%s cannot tell whether its destination had taken over. That needs the destination's journal for this time.", b.site)})
	}
	for _, d := range b.decisions {
		switch {
		case d.Action == topicUnregistered && d.Detail == demotion, d.Action == topicSuperseded && strings.Contains(d.Detail, "planned=true"):
			b.contactsMs = append(b.contactsMs, d.TimeMs)
		case d.Action == topicUnregistered, d.Action == topicSuperseded, d.Action == topicAdded:
			mark(0, d.TimeMs)
		}
	}
	mark(b.heardMs, forever)
}

// confirm returns the parts of an unconfirmed interval in which another site's history shows that it was still a mirror.
func confirm(in Interval, sites []Timeline) (protected []layer) {
	for _, t := range sites {
		for _, other := range t.Intervals {
			if from, to := max(in.FromMs, other.FromMs), min(in.ToMs, other.ToMs); from < to && other.Indirect && other.State != Unknown {
				protected = append(protected, layer{Interval{FromMs: from, ToMs: to, State: Protected, Cause: modeSync, Reason: reasonProtected, Site: in.Site}, rankProtected})
			}
		}
	}
	return protected
}

// endAtLastContact shortens an open-ended period by the moments that always follow the last contact.
func (c *TopicCoverage) endAtLastContact() {
	const longestMs = 60_000
	if n := len(c.Intervals) - 1; n > 0 && c.Intervals[n].Cause == causeUnconfirmed && c.ToMs-c.Intervals[n].FromMs < longestMs {
		c.ToMs, c.Intervals = c.Intervals[n].FromMs, slices.Clip(c.Intervals[:n])
	}
}
