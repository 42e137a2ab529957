package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

func isStreamsTopic(name string) bool {
	return strings.HasSuffix(name, "-changelog") || strings.HasSuffix(name, "-repartition")
}

// application is a transactional producer or a Kafka Streams application.
type application struct {
	mixed      *condition
	name       string // empty for a producer whose transactional id only the source knows
	producerID int64
}

// assessApplications finds the applications that a failover would leave with only some of their topics complete.
func (a *assessment) assessApplications() {
	uses := map[application]map[*topic]bool{}
	use := func(app application, t *topic) {
		if uses[app] == nil {
			uses[app] = map[*topic]bool{}
		}
		uses[app][t] = true
	}
	groups := map[string]bool{}
	for _, g := range a.groups {
		groups[g.Group] = true
	}
	for _, t := range a.topics {
		for _, p := range a.partitions[t.id] {
			for _, id := range p.txnProducers {
				use(application{mixedTransactions, a.transactionalIDs[id], id}, t)
			}
		}
		if id := streamsApplication(t.name, groups); id != "" {
			use(application{mixed: mixedStreams, name: id}, t)
		}
	}
	for _, g := range a.groups {
		app := application{mixed: mixedStreams, name: g.Group}
		for _, o := range g.Offsets {
			if t := a.byName[o.Topic]; t != nil && uses[app] != nil {
				use(app, t)
			}
		}
	}
	// The instances of one application have different transactional ids and the same topics, so report only the first.
	reported := map[*topic]bool{}
	for _, app := range slices.SortedFunc(maps.Keys(uses), func(x, y application) int { return cmp.Compare(y.name, x.name) }) {
		exposed := slices.DeleteFunc(slices.Collect(maps.Keys(uses[app])), func(t *topic) bool { return t.sync })
		news := app.mixed == mixedStreams || slices.ContainsFunc(exposed, func(t *topic) bool { return !reported[t] })
		if len(exposed) == len(uses[app]) || !news {
			continue
		}
		for _, t := range exposed {
			reported[t] = reported[t] || app.mixed == mixedTransactions
			a.report(findingKey{condition: app.mixed, subject: app.name}, t, "")
		}
	}
}

// streamsApplication returns the longest group id that prefixes an internal topic. Streams uses application.id for both.
func streamsApplication(topic string, groups map[string]bool) string {
	if !isStreamsTopic(topic) {
		return ""
	}
	for end := strings.LastIndex(topic, "-"); end > 0; end = strings.LastIndex(topic[:end], "-") {
		if groups[topic[:end]] {
			return topic[:end]
		}
	}
	return ""
}
