package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/standing"
)

// staleMetadata is the threshold of the MirrorTaskStuck alert too.
const staleMetadata = 30 * time.Second

// gapMemory is how long a gap in a copy stays a problem. It spans a weekend.
const gapMemory = 72 * time.Hour

func (a *assessment) routeOf(m mirrorFacts) route {
	return route{cmp.Or(string(m.SourceCluster), "the source"), a.site, string(m.Mirror)}
}

func (m mirrorFacts) copying() bool {
	return slices.ContainsFunc(m.Topics, func(t mirror.TopicDescription) bool { return t.Phase != mirror.Stopped && t.Phase != mirror.Stopping })
}

// assessCopies gives every topic that this site mirrors its first leg.
func (a *assessment) assessCopies() {
	for _, m := range a.mirrors {
		for i := range m.Topics {
			d := &m.Topics[i]
			t := a.byName[d.Name]
			exists := t != nil && t.id == d.Topic
			if d.Phase == mirror.Stopped {
				if exists && !t.readOnly && a.image.Mirrors[d.Topic].Mirror == m.Mirror {
					t.copied, t.inbound = d, a.routeOf(m)
				}
				continue
			}
			if !exists {
				t = a.add(&topic{id: d.Topic, name: d.Name})
			}
			t.copied, t.inbound, t.readOnly, t.sync = d, a.routeOf(m), true, d.Desired == mirror.TypeSync
			t.legs = []leg{a.copyLeg(t.inbound, d)}
			a.assessGaps(t, d)
		}
	}
	for _, t := range a.topics {
		if a.isCopy(t) && t.copied == nil {
			t.readOnly, t.legs = true, []leg{newLeg(route{}, undescribed)}
		}
	}
	for _, m := range a.mirrors {
		a.assessMirror(m)
	}
	for _, name := range a.suspended {
		if t := a.byName[name]; t != nil && t.inbound == (route{}) && !a.isCopy(t) { // the settings of a kept copy cannot be changed
			a.report(findingKey{condition: cleanupLeftSuspended}, t, "")
		}
	}
}

func (a *assessment) isCopy(t *topic) bool {
	m, copied := a.image.Mirrors[t.id]
	return copied && m.State != image.MirrorStopped
}

func (a *assessment) copyLeg(r route, d *mirror.TopicDescription) leg {
	l := leg{route: r, condition: copyCondition(d), reason: d.ErrorMessage, contactAgeMs: -1}
	for _, p := range d.Partitions {
		l.lag = addLag(l.lag, p.Lag)
	}
	if d.ContactWall != 0 && d.Phase == mirror.Sync {
		l.contactAgeMs = max(0, a.now.Wall-d.ContactWall)
	}
	if l.condition == staleCopy {
		l.lag, l.reason = -1, fmt.Sprintf("the writes moved to %s", d.Successor)
		if string(d.Successor) == a.site {
			l.condition, l.reason = forgottenTakeover, ""
		}
	}
	if (l.condition == unconfirmed || l.condition == asyncStalled || l.condition == catchingUp) && strings.Contains(d.ErrorMessage, standing.CopiedBothWays) {
		l.condition, l.reason = copiedBothWays, ""
	}
	if l.condition == unconfirmed && d.T.Clock != 0 {
		l.reason = fmt.Sprintf("complete until %s; %s", instant(d.T.Clock), cmp.Or(d.ErrorMessage, "no confirmation since"))
	}
	return l
}

// assessGaps reports the records that expired at the source before they were copied.
func (a *assessment) assessGaps(t *topic, d *mirror.TopicDescription) {
	c := recordsSkipped
	if d.Phase == mirror.Sync {
		c = skippedBeforeSync
	}
	for _, p := range d.Partitions {
		if p.Skipped.Total > 0 && a.now.Wall-p.Skipped.AtMs < gapMemory.Milliseconds() {
			a.report(findingKey{condition: c, route: t.inbound}, t, fmt.Sprintf("partition %d: %s", p.Partition, p.Skipped))
		}
	}
}

// assessMirror reports what a mirror leaves out: topics, future topics and metadata.
func (a *assessment) assessMirror(m mirrorFacts) {
	r := a.routeOf(m)
	if gaps := m.Patterns.Gaps; len(gaps) > 0 {
		reason := gaps[0]
		if len(gaps) > 1 {
			reason += fmt.Sprintf(" (and %d more)", len(gaps)-1)
		}
		a.report(findingKey{condition: patternGap, route: r}, nil, reason)
	}
	for _, w := range m.metadata.Warnings {
		if t := a.byName[w.Topic]; t != nil && w.CleanupSuspended {
			a.report(findingKey{condition: cleanupSuspended, route: r}, t, "")
		}
	}
	if !m.copying() {
		return // its list of source topics is out of date
	}
	selector, ended := m.Patterns.Compile(), pattern.NewList(m.Patterns.Patterns(pattern.Skip))
	for _, missing := range m.metadata.UnprotectedTopics {
		if missing.Reason == metasync.CopyAtSource {
			continue // only the site that takes its writes can protect it
		}
		// After a plain stop the source's topic lives on, and the former copy does not stand for it.
		t := a.byName[missing.Topic]
		if t != nil && t.inbound.source == r.source && (t.readOnly || t.copied.Verb != mirror.VerbStop) {
			continue
		}
		l := newLeg(r, notMirrored)
		if l.reason = missing.Reason; selector.Select(missing.Topic) == pattern.Sync {
			l.condition = selectedButMissing
		} else if ended.Match(missing.Topic) || t != nil && !t.readOnly { // --start would ask to delete the local topic, which may be the current one
			l.condition = noLongerMirrored
		}
		a.add(&topic{name: missing.Topic, inbound: r, readOnly: true, legs: []leg{l}})
	}
	a.assessMetadata(m)
}

func (a *assessment) assessMetadata(m mirrorFacts) {
	r := a.routeOf(m)
	for _, task := range slices.Backward(m.metadata.Tasks) { // the first task's reason wins
		age, offsets := time.Duration(task.LastSuccessAgeMs)*time.Millisecond, task.Name == "group_offsets"
		switch {
		case task.State == "OFF" && offsets:
			a.report(findingKey{condition: offsetsOff, route: r}, nil, "")
		case task.State == "OFF":
		case task.State == "FAILING" && task.Name == "acls":
			a.report(findingKey{condition: aclsFailing, route: r}, nil, "acls is FAILING: "+task.Error)
		case task.State != "OK" || age < 0 || age > staleMetadata:
			reason := task.Name + " never copied"
			if age >= 0 {
				reason = fmt.Sprintf("%s last copied %s ago", task.Name, age.Round(time.Second))
			}
			if task.Error != "" {
				reason += ": " + task.Error
			}
			a.report(findingKey{condition: metadataStale, route: r}, nil, reason)
		case offsets && task.SkippedCount > task.ExcludedCount:
			a.report(findingKey{condition: offsetsSkipped, route: r}, nil, "")
		}
	}
}

func instant(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
