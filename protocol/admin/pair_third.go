package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

// The topics of the plans in this file are copies of a third site's at home or away.

// copiesIn returns the names of the topics that a mirror copies, among those that are selected.
func copiesIn(m describedMirror, topics []plannedTopic, selected func(plannedTopic, *describedTopic) bool) (names []string) {
	for _, t := range topics {
		if slices.ContainsFunc(m.Topics, func(c describedTopic) bool { return c.TopicName == t.name && mirroring(&c) && selected(t, &c) }) {
			names = append(names, t.name)
		}
	}
	return names
}

// redirect refuses the topics that the operator has named, or that home has mirrored from away, holds for it, or has released
// or handed over to it, if away now follows a third site. Only that site can protect them with home, unless it follows home already.
func (p plan) redirect(named func(topic string) bool, witnessed bool) error {
	for _, m := range p.away.Mirrors {
		third := &siteState{cluster: m.SourceClusterId}
		if other := copiesIn(m, p.topics, func(t plannedTopic, c *describedTopic) bool {
			return third.cluster != p.home.cluster && t.home.Holds == standing.HoldsWritable && !t.home.foreign && t.home.id != c.TopicId
		}); len(other) > 0 {
			return mustDelete(fmt.Sprintf("clusters %s and %s have different topics of one name, and cluster %[2]s copies its own from cluster %s", p.home.cluster, p.away.cluster, third.cluster), other[0], p.home)
		}
		names := copiesIn(m, p.topics, func(t plannedTopic, c *describedTopic) bool {
			follows := slices.ContainsFunc(t.home.source.Registrations, func(r sourceRegistration) bool { return r.Registered && r.ClusterId == third.cluster })
			wanted := t.home.Holds == standing.HoldsWritable && !follows || t.home.Holds == standing.HoldsCopy && t.home.record.DesiredMirrorType == Sync
			// A site with a witness takes nothing from a third one that its peer has taken over, so movedAway has the remedy.
			handedOn := p.handedOn(t) && (!witnessed || !inSync(c))
			return third.cluster != p.home.cluster && !t.home.foreign && ((t.home.record != nil || t.home.Gated || t.home.released(p.away) || named(t.name)) && wanted || handedOn)
		})
		if len(names) == 0 {
			continue
		}
		mirror := append(p.home.mirrorsWith(third), mirrorBetween(p.home.cluster, third.cluster))[0]
		return stateRefusal("cluster %s copies topics %q from cluster %s: run --pair --mirror %s --topics %s --source-server %s at cluster %s first%s",
			p.away.cluster, names, third.cluster, wire.ShellQuote(mirror), wire.ShellQuote(topicsArgument(names)), wire.ShellQuote(m.SourceBootstrap), p.home.cluster, p.breakCircle(m, names))
	}
	return nil
}

// handedOn reports whether away has taken a topic over from home, before it became a copy of the third site's.
func (p plan) handedOn(t plannedTopic) bool {
	return t.home.Holds == standing.HoldsHandedOver && t.home.source.SuccessorCluster == p.away.cluster
}

// hasRivalBeside reports whether a third site has taken over a topic that the patterns do not select. The command that
// settles that topic may in turn be waiting for the selected ones.
func (p plan) hasRivalBeside(patterns []string) bool {
	selected := matcher(patterns)
	for _, s := range []*siteState{p.home, p.away} {
		for name, h := range s.held {
			if h.Holds == standing.HoldsHandedOver && h.Rival && !selected(name) {
				return true
			}
		}
	}
	return false
}

// breakCircle says how to give a writer to those of the topics that may have none. Neither of the two sites can tell whether
// the third one copies home.
func (p plan) breakCircle(m describedMirror, names []string) string {
	copied := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return p.home.held[name].Holds != standing.HoldsCopy })
	if len(copied) == 0 {
		return ""
	}
	return fmt.Sprintf(". If cluster %s copies them from cluster %s, no site accepts their writes: instead run --stop --wait --mirror %s --topics %s at cluster %s",
		m.SourceClusterId, p.home.cluster, wire.ShellQuote(m.MirrorName), wire.ShellQuote(topicsArgument(copied)), p.away.cluster)
}

// movedAway refuses topics of the pair whose writes are at a third site, where a witness cannot decide about them. If the
// pair has no other topics, each one that it selects counts, because both sites may have lost their records of it.
func (p plan) movedAway(noOthers bool) error {
	for _, m := range p.away.Mirrors {
		names := copiesIn(m, p.topics, func(t plannedTopic, c *describedTopic) bool {
			paired := noOthers || cmp.Or(t.home.record, t.away.record) != nil || t.away.registered(p.home, p.home.name) || t.home.registered(p.away, p.away.name)
			// Even if home lacks the topic, away is not ready while it has a record of a takeover, or no topic of the pair.
			onlyAway := t.home.Holds == standing.HoldsNothing && (t.away.TookOver || noOthers)
			return m.SourceClusterId != p.home.cluster && inSync(c) && (paired && (t.home.foreign || t.home.Rival || onlyAway) || p.handedOn(t))
		})
		if len(names) > 0 {
			return stateRefusal("cluster %s takes the writes of topics %q: to bring them back to the pair, run --switchover --mirror %s --topics %s --wait at cluster %s first",
				m.SourceClusterId, names, wire.ShellQuote(m.MirrorName), wire.ShellQuote(topicsArgument(names)), p.away.cluster)
		}
	}
	return nil
}

// refuseChainedSwitchover names the other writer if home cannot take the writes. Its mirror moves as a whole, and a topic
// that away copies from a third site never becomes SYNC.
func (r *pairRun) refuseChainedSwitchover(p plan) error {
	i := slices.IndexFunc(r.chained, func(t plannedTopic) bool { return p.away.held[t.name].foreign && p.home.isCopying(t.name) })
	if i < 0 || !r.Witness {
		return nil
	}
	return &WriterNeeded{fmt.Sprintf("cluster %s cannot take the writes while it copies topic %q, which cluster %s copies from a third site: "+
		"repeat the command with --writer %s, and switch over once the pair is ready", p.home.cluster, r.chained[i].name, p.away.cluster, wire.ShellQuote(p.away.cluster))}
}

// withOldEntry returns a site whose new mirror has not written to the witness yet, or nil. Until it has, the other site may
// take it for a writer, and refuse the switchover that movedAway advises.
func (p plan) withOldEntry() *siteState {
	for _, s := range []*siteState{p.home, p.away} {
		if f := s.failover(); f.Witness && (f.Peer == "" || f.oldEntry) {
			return s
		}
	}
	return nil
}

func topicsArgument(names []string) string { return strings.Join(patternsOf(names), ",") }

func patternsOf(names []string) []string {
	patterns := make([]string, len(names))
	for i, name := range names {
		patterns[i] = regexp.QuoteMeta(name)
	}
	return patterns
}

// leaveThirdSite stops away's copies of the wanted topics that home takes the writes of, if their source does not
// protect them. Away then follows home instead.
func (r *pairRun) leaveThirdSite(ctx context.Context, p plan, wanted func(topic string) bool) error {
	for _, m := range p.away.Mirrors {
		names := copiesIn(m, p.topics, func(t plannedTopic, c *describedTopic) bool {
			return m.SourceClusterId != p.home.cluster && wanted(t.name) && t.home.Holds == standing.HoldsWritable && !t.home.foreign &&
				t.home.id == c.TopicId && !inSync(c) && r.Writer != p.away.cluster
		})
		if len(names) == 0 {
			continue
		}
		if p.away.failover().Mirror != "" { // the stop can open its service listener, so that is the operator's step
			return stateRefusal("topics %q are copied from cluster %s: keep producers away from cluster %s, run --stop --wait --mirror %s --topics %s there, and repeat this command",
				names, m.SourceClusterId, p.away.cluster, wire.ShellQuote(m.MirrorName), wire.ShellQuote(topicsArgument(names)))
		}
		if r.Writer != p.home.cluster {
			return &WriterNeeded{fmt.Sprintf("cluster %s copies topics %q from cluster %s. To stop that and follow cluster %s instead, keep producers away from "+
				"cluster %[1]s and repeat the command with --writer %[5]s", p.away.cluster, names, m.SourceClusterId, p.home.cluster, wire.ShellQuote(p.home.cluster))}
		}
		// The names leave the mirror's patterns too, or both mirrors would start a topic that is created again.
		results, err := p.away.client.stop(ctx, &messages.StopMirrorTopicsRequest{MirrorName: m.MirrorName, Verb: Stop, Patterns: patternsOf(names)}, names)
		if err := errors.Join(err, topicErrors(results, perr.MirrorTopicBeingStopped)); err != nil {
			return err
		}
		return fmt.Errorf("mirror %s at cluster %s is stopping %d topic(s)", m.MirrorName, p.away.cluster, len(names)) // a later round finds them stopped
	}
	return nil
}

// whyNoTopics explains a pair that has nothing to protect.
func (r *pairRun) whyNoTopics(p plan) string {
	for _, s := range []*siteState{p.away, p.home} {
		for _, m := range s.Mirrors {
			if names := copiesIn(m, r.chained, func(t plannedTopic, _ *describedTopic) bool { return s.held[t.name].foreign }); len(names) > 0 {
				return fmt.Sprintf("cluster %s copies topics %q from cluster %s, and no other topic matches: pair each site with the one that takes their writes",
					s.cluster, names, m.SourceClusterId)
			}
		}
	}
	return fmt.Sprintf("no topic matches %q yet: create one at cluster %s, and the pair becomes ready by itself", r.selection.include, p.home.cluster)
}
