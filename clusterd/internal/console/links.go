package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/protocol/admin"
)

func (a *assessment) summarizeLinks() []admin.Link {
	byRoute := map[route][]leg{}
	for _, m := range a.mirrors {
		if len(m.Topics) == 0 && !a.idle(m) {
			byRoute[a.routeOf(m)] = nil
		}
	}
	for _, t := range a.topics {
		for _, l := range t.legs {
			// An unavailable copy has two legs on its route, and counts once.
			if l.mirror != "" && (l.route != t.decisive.route || l == t.decisive) {
				byRoute[l.route] = append(byRoute[l.route], l)
			}
		}
	}
	links := []admin.Link{}
	for r, legs := range byRoute {
		links = append(links, a.summarizeLink(r, legs))
	}
	slices.SortFunc(links, func(x, y admin.Link) int {
		return cmp.Or(cmp.Compare(x.Mirror, y.Mirror), cmp.Compare(x.Source, y.Source), cmp.Compare(x.Destination, y.Destination))
	})
	return links
}

// summarizeLink judges a link by the topics that should be SYNC, or else by its ASYNC topics.
func (a *assessment) summarizeLink(r route, legs []leg) admin.Link {
	link := admin.Link{Mirror: r.mirror, Source: r.source, Destination: r.destination, State: admin.ProtectionNotSync,
		Summary: "No SYNC topics", RPO: "unbounded", Topics: map[admin.Protection]int{}, ContactAgeMs: -1}
	var judged, async []leg
	for _, l := range legs {
		link.Topics[l.state]++
		if l.contactAgeMs >= 0 && (link.ContactAgeMs < 0 || l.contactAgeMs < link.ContactAgeMs) {
			link.ContactAgeMs = l.contactAgeMs
		}
		if l.state == admin.ProtectionAsync {
			async = append(async, l)
		} else if l.state != admin.ProtectionNotSync {
			judged = append(judged, l)
		}
	}
	if len(judged) == 0 {
		judged = async
	}
	if len(judged) == 0 {
		return link
	}
	worst := slices.MinFunc(judged, func(x, y leg) int { return cmp.Or(worseLeg(x, y), cmp.Compare(y.severity, x.severity)) })
	worst.lag, link.Ended = 0, true
	for _, l := range judged {
		worst.lag = addLag(worst.lag, l.lag)
		link.Ended = link.Ended && slices.Contains([]*condition{moved, failedOver, switchedOver, splitBrain, twoWriters}, l.condition)
	}
	link.State, link.Summary, link.RPO = worst.state, worst.summary, worst.rpo()
	if worst.state == admin.ProtectionFull && len(judged) < len(legs) {
		link.RPO = fmt.Sprintf("0 for %d of %d topics", len(judged), len(legs))
	}
	// The last minute's latency would look healthy on a link that has just stopped.
	if r.source == a.site && link.Topics[admin.ProtectionFull]+link.Topics[admin.ProtectionUnproven] > 0 {
		link.AckLatency = a.latencies[stageKey{broker.StageMirrors, core.MirrorName(r.mirror)}]
	}
	return link
}

// summarizeStages counts the partitions that have uncommitted records, by what they wait for.
func (a *assessment) summarizeStages() []admin.AckStage {
	stages := map[stageKey]*admin.AckStage{}
	stage := func(key stageKey, label string) *admin.AckStage {
		if stages[key] == nil {
			stages[key] = &admin.AckStage{Stage: key.stage.String(), Mirror: string(key.mirror), Label: label + string(key.mirror), LongestMs: -1, Latency: a.latencies[key]}
		}
		return stages[key]
	}
	for _, t := range a.topics {
		if t.decisive.condition == moved || t.readOnly && !t.sync {
			continue
		}
		for _, p := range a.partitions[t.id] {
			heldByMirror := false
			for _, g := range p.gates.Gates {
				if s := stage(stageKey{broker.StageMirrors, g.Key.Mirror}, "Mirror "); p.waitsFor(g) {
					s.Waiting, s.LongestMs, heldByMirror = s.Waiting+1, max(s.LongestMs, a.ageMs(g.HoldsSince)), true
				}
			}
			if t.readOnly {
				stage(stageKey{stage: broker.StageDestinationISR}, "Replicas of mirrored topics").Waiting = -1
				continue
			}
			leader, isr := stage(stageKey{stage: broker.StageLeader}, "Leader's disk"), stage(stageKey{stage: broker.StageISR}, "Local replicas")
			total := stage(stageKey{stage: broker.StageTotal}, "Whole ack")
			switch {
			case heldByMirror:
			case p.end > p.hw:
				isr.Waiting++
			case p.gates.HasWaiters && len(p.gates.Gates) > 0: // only gated leaders keep HasWaiters current
				leader.Waiting++
			default:
				continue
			}
			total.Waiting++
		}
	}
	list := []admin.AckStage{}
	for _, key := range slices.SortedFunc(maps.Keys(stages), func(x, y stageKey) int {
		return cmp.Or(cmp.Compare(x.stage, y.stage), cmp.Compare(x.mirror, y.mirror))
	}) {
		list = append(list, *stages[key])
	}
	return list
}
