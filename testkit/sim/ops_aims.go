package sim

import (
	"math/rand/v2"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
)

func fitIf(sensible bool) float64 {
	if sensible {
		return 1
	}
	return unlikely
}

// best draws candidates in proportion to their fit, and returns the fit of the one it took.
func best(r *rand.Rand, s *Step, candidates func(offer func(Step, float64))) (fit float64) {
	var total float64
	candidates(func(candidate Step, weight float64) {
		if total += weight; r.Float64()*total < weight {
			*s, fit = candidate, weight
		}
	})
	return fit
}

func aimAtSite(o *operatorRun, r *rand.Rand, s *Step) float64 {
	s.Site = r.IntN(len(o.world.sites))
	return fitIf(!o.down[s.Site])
}

func aimAtStoppedSite(o *operatorRun, r *rand.Rand, s *Step) float64 {
	s.Site = slices.Index(o.down, true)
	if s.Site < 0 {
		return 0
	}
	return 2
}

func aimAtPair(o *operatorRun, r *rand.Rand, s *Step) float64 {
	n := len(o.world.sites)
	fit := aimAtSite(o, r, s)
	s.Peer = (s.Site + 1 + r.IntN(n-1)) % n
	return fit
}

// aimAtWait prefers the time in which a former writer still cleans up by its own settings.
func aimAtWait(o *operatorRun, _ *rand.Rand, _ *Step) float64 {
	for _, t := range o.model.topics {
		if writer := t.root(o.world.sites[t.origin]); writer != nil && t.copies[t.origin].role == roleFormer && t.copies[t.origin].knewAt == 0 &&
			t.copies[t.origin].cleansUp() && !t.copies[writer.index].cleansUp() {
			return 40
		}
	}
	return 1
}

// aimAtRetention prefers to end the retention of a topic that has just moved.
func aimAtRetention(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtTopic(o, r, s)
	if t := o.model.topicAt(o.world.sites[s.Site], s.Topic); t != nil && fit > 1 && s.Variant != shortRetention && t.copies[s.Site].cleansUp() {
		return 8 * fit
	}
	return fit
}

// aimAtRewind prefers a group that has moved away from a member.
func aimAtRewind(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtTopic(o, r, s)
	switch t := o.model.topicAt(o.world.sites[s.Site], s.Topic); {
	case t == nil || !t.consumed:
		return unlikely * fit
	case fit > 1 && o.members[memberKey{t.origin, billingGroup}] != nil:
		return 4 * fit
	}
	return fit
}

func aimAtBackup(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if fit := aimAtSite(o, r, s); o.backups[s.Site] == nil {
		return fit
	}
	return 0.2
}

func aimAtRestore(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if s.Variant == oldBackup {
		return aimAtSite(o, r, s)
	}
	return best(r, s, func(offer func(Step, float64)) {
		for i, b := range o.backups {
			if b != nil {
				offer(Step{Action: s.Action, Variant: s.Variant, Site: i}, 2)
			}
		}
	})
}

func aimAtNodes(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if fit := aimAtRestore(o, r, s); o.world.sites[s.Site].multiNode() {
		return 4 * fit
	}
	return 0
}

// aimAtVolume puts the number of the volume in Peer.
func aimAtVolume(atSite aim) aim {
	return func(o *operatorRun, r *rand.Rand, s *Step) float64 {
		fit := atSite(o, r, s)
		if s.Peer = r.IntN(len(o.world.sites)); len(o.world.sites[s.Site].volumes) == 1 {
			return 0
		}
		return 3 * fit
	}
}

// aimAtTopic prefers the site that takes the writes, above all while they have moved.
func aimAtTopic(o *operatorRun, r *rand.Rand, s *Step) float64 {
	return best(r, s, func(offer func(Step, float64)) {
		for _, t := range o.model.topics {
			for i, c := range t.copies {
				fit := [...]float64{roleAbsent: 0, roleWriter: 1, roleFormer: 0.2, roleCopy: 0.05}[c.role]
				if c.role == roleWriter && i != t.origin {
					fit = 2
				}
				if !t.isOutput() {
					offer(Step{Action: s.Action, Variant: s.Variant, Site: i, Topic: t.name}, fit*fitIf(!o.down[i]))
				}
			}
		}
	})
}

func aimAtNewTopic(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if aimAtTopic(o, r, s) == 0 {
		s.Site = 0
	}
	s.Topic = pick(r, topicNames)
	_, exists := o.world.sites[s.Site].proc.newest.Names[s.Topic]
	return 2 * fitIf(!exists)
}

func aimAtIndexer(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if !o.Indexer {
		return 0
	}
	return 2 * aimAtTopic(o, r, s)
}

// aimAtMirrors offers every mirror with its destination as Site and its source as Peer. One command in five names a topic.
func aimAtMirrors(o *operatorRun, r *rand.Rand, s *Step, fit func(d, source *site, m mirror.Description) float64) float64 {
	return best(r, s, func(offer func(Step, float64)) {
		for _, d := range o.world.sites {
			for _, m := range mirrorsOf(d) {
				source := o.world.siteNamed(m.SourceCluster)
				if source == nil {
					continue
				}
				candidate := Step{Action: s.Action, Variant: s.Variant, Site: d.index, Peer: source.index, Mirror: string(m.Mirror)}
				if len(m.Topics) > 0 && chance(r, 0.2) {
					if candidate.Topic = pick(r, m.Topics).Name; slices.Contains(outputTopics, candidate.Topic) {
						candidate.Topic = bothOutputs
					}
				}
				offer(candidate, fit(d, source, m))
			}
		}
	})
}

func aimAtMirror(wanted func(mirror.TopicDescription) bool) aim {
	return func(o *operatorRun, r *rand.Rand, s *Step) float64 {
		return aimAtMirrors(o, r, s, func(d, _ *site, m mirror.Description) float64 {
			return fitIf(!o.down[d.index] && slices.ContainsFunc(m.Topics, wanted))
		})
	}
}

func aimAtDeletedCopies(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtMirrors(o, r, s, func(d, _ *site, m mirror.Description) float64 { return fitIf(!o.down[d.index] && len(m.Deleted) > 0) })
	s.Topic = ""
	return fit
}

func (o *operatorRun) unreachable(from, to *site) bool {
	return o.down[to.index] || o.world.net.link(from, to).cutUntil > o.world.now
}

// isEmptyStandby reports whether a mirror with a witness would copy topics and has none.
func isEmptyStandby(d *site, m mirror.Description) bool {
	return d.paired() && m.Mirror == pairMirror && len(m.Topics) == 0 && len(m.Include) > 0
}

func aimAtSwitchover(o *operatorRun, r *rand.Rand, s *Step) float64 {
	return aimAtMirrors(o, r, s, func(d, _ *site, m mirror.Description) float64 {
		return fitIf(!o.down[d.index] && (slices.ContainsFunc(m.Topics, inSync) || isEmptyStandby(d, m)))
	})
}

func aimAtFailover(o *operatorRun, r *rand.Rand, s *Step) float64 {
	return aimAtMirrors(o, r, s, func(d, source *site, m mirror.Description) float64 {
		fit := fitIf(!o.down[d.index] && (slices.ContainsFunc(m.Topics, copying) || isEmptyStandby(d, m)))
		if o.unreachable(d, source) {
			return 12 * fit
		}
		return fit
	})
}

func aimAtFailback(o *operatorRun, r *rand.Rand, s *Step) float64 {
	return aimAtMirrors(o, r, s, func(d, source *site, m mirror.Description) float64 {
		emptied := d.paired() && len(m.Topics) == 0 && len(m.Patterns.Retired) > 0
		if o.down[d.index] || o.down[source.index] || !slices.ContainsFunc(m.Topics, takenOver) && !emptied || strings.HasSuffix(string(m.Mirror), "-failback") {
			return unlikely
		}
		return 2.5
	})
}

func aimAtRelease(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtMirrors(o, r, s, func(d, source *site, _ mirror.Description) float64 {
		if o.unreachable(source, d) {
			return 3 * fitIf(!o.down[source.index])
		}
		return 0.5 * fitIf(!o.down[source.index])
	})
	s.Site, s.Peer = s.Peer, s.Site
	return fit
}

func describeMirror(s *site, name string) mirror.Description {
	return describe(s.proc.mirrors[core.MirrorName(name)], s.proc)
}

func aimAtHome(o *operatorRun, _ *rand.Rand, s *Step) float64 {
	home := o.model.home()
	if home == nil || o.down[home.index] {
		return 0
	}
	s.Site = home.index
	return float64(1 + home.index)
}

// aimAtPurge also picks the output topics.
func aimAtPurge(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtTopic(o, r, s)
	if o.transacts() && chance(r, 0.5) {
		s.Topic = pick(r, outputTopics)
	}
	return fit
}

func aimAtBreak(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtSite(o, r, s)
	if home := o.model.home(); home != nil && !o.down[home.index] && chance(r, 0.5) {
		s.Site, fit = home.index, 1
	}
	if s.Variant != mostNodes && s.Variant != ownEtcd {
		return fit
	} else if o.world.sites[s.Site].multiNode() {
		return 8 * fit
	}
	return 0
}

func aimAtOutage(o *operatorRun, _ *rand.Rand, _ *Step) float64 {
	return fitIf(o.world.troubleAt > o.world.now-100*ms)
}

// aimAtTrouble prefers a time when some topic is not protected.
func aimAtTrouble(o *operatorRun, _ *rand.Rand, _ *Step) float64 {
	return fitIf(slices.ContainsFunc(o.model.topics, func(t *modelTopic) bool { return !t.deleted && t.copies[1].protectedAt == 0 }))
}

func aimAtGrant(o *operatorRun, r *rand.Rand, s *Step) float64 {
	s.Topic = pick(r, topicNames)
	return aimAtHome(o, r, s)
}
