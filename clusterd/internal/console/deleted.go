package console

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/admin"
)

var deletedAtSource = &condition{code: "deleted-at-source", state: admin.ProtectionDeleted, summary: "Deleted at the source; the copy is kept"}

var keptCopiesFillDisk = &condition{code: "kept-copies", severity: critical, title: "{site} has a full disk and keeps the copies of deleted topics",
	detail:   "Deleting a topic at {source} frees no space here, because mirror {mirror} keeps its copy.",
	remedies: []step{{"Remove the copies, unless the topics were deleted by mistake.", mirrorsHere + "--prune {--mirror}"}}}

var keptCopiesLost = &condition{code: "kept-copies", severity: warning, title: "No broker has a whole copy of {topics} that {source} has deleted",
	detail:   "The brokers show as lossy while mirror {mirror} keeps these copies.",
	remedies: []step{{"Remove the copies.", mirrorsHere + "--prune {--mirror} {--topics}"}}}

// addLocalTopics keeps the copies of deleted topics apart, so that they count for no verdict.
func (a *assessment) addLocalTopics() {
	routes := map[core.TopicID]route{}
	for _, m := range a.mirrors {
		for _, kept := range m.Deleted {
			routes[kept.Topic] = a.routeOf(m)
		}
		if len(m.Deleted) > 0 && len(a.fullVolumes) > 0 {
			a.report(findingKey{condition: keptCopiesFillDisk, route: a.routeOf(m)}, nil, "")
		}
	}
	for id, t := range a.image.Topics {
		r, described := routes[id]
		if !described && !a.image.Mirrors[id].Deleted {
			a.add(&topic{id: id, name: t.Name})
			continue
		}
		l := newLeg(r, deletedAtSource)
		a.byName[t.Name] = &topic{id: id, name: t.Name, readOnly: true, legs: []leg{l}, decisive: l}
		a.deleted = append(a.deleted, a.byName[t.Name])
		if described && slices.ContainsFunc(t.Partitions, func(p image.Partition) bool { return p.Lossy }) {
			a.report(findingKey{condition: keptCopiesLost, route: r}, a.byName[t.Name], "")
		}
	}
	slices.SortFunc(a.deleted, func(x, y *topic) int { return cmp.Compare(x.name, y.name) })
}
