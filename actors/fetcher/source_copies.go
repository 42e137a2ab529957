package fetcher

import (
	"context"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/messages"
)

// listMirrors returns the source's own mirrors with their topics. A source that cannot mirror has none.
func listMirrors(ctx context.Context, cn *Conn) ([]messages.ListClusterMirrorsResponseMirror, error) {
	if cn.newest(messages.KeyListClusterMirrors) < 0 {
		return nil, nil
	}
	resp, err := do[*messages.ListClusterMirrorsResponse](ctx, cn, &messages.ListClusterMirrorsRequest{IncludeTopicNames: true})
	if err != nil {
		return nil, err
	}
	return resp.Mirrors, nil
}

// keptCopies names those of the topics that are the source's copies of deleted ones. Mirroring one would bring it back.
func keptCopies(mirrors []messages.ListClusterMirrorsResponseMirror, topics []mirror.SourceTopic) map[string]bool {
	listed, kept := map[string]bool{}, map[string]bool{}
	for _, m := range mirrors {
		for i, name := range m.TopicNames {
			if i >= int(m.TopicCount) {
				listed[name] = true
			}
		}
	}
	for _, t := range topics {
		// The copy may have moved aside since the topics were read.
		if listed[t.Name] || listed[core.OldCopyName(t.Name, t.ID)] {
			kept[t.Name] = true
		}
	}
	return kept
}

// withoutCopies drops the topics that the source itself mirrors from this cluster. Mirroring one back would leave it
// read-only at both sites. It also drops the source's copies of topics that a SYNC pattern here selects at their origin,
// because a site has one mirror for a topic and a copy cannot be a SYNC source, and its kept copies of deleted topics.
func (m *mirrorRun) withoutCopies(ctx context.Context, cn *Conn, topics []mirror.SourceTopic) ([]mirror.SourceTopic, error) {
	if len(topics) == 0 {
		return topics, nil
	}
	mirrors, err := listMirrors(ctx, cn)
	if err != nil {
		return nil, err
	}
	copies := keptCopies(mirrors, topics)
	for _, theirs := range mirrors {
		origin := core.ClusterID(theirs.SourceClusterId)
		direct := m.all.selectorsOf(origin)
		for _, name := range theirs.TopicNames {
			isSync := func(s pattern.Selector) bool { return s.Select(name) == pattern.Sync }
			if origin == m.home().ID() || slices.ContainsFunc(direct, isSync) && copyYieldsToSyncPattern {
				copies[name] = true
			}
		}
	}
	return slices.DeleteFunc(topics, func(t mirror.SourceTopic) bool { return copies[t.Name] }), nil
}

// selectorsOf returns the patterns of this site's mirrors of a cluster.
func (f *Fetchers) selectorsOf(source core.ClusterID) (selectors []pattern.Selector) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watches {
		if w.Source == source {
			selectors = append(selectors, pattern.Selection{Rules: w.Rules, Exclude: w.Exclude}.Compile())
		}
	}
	return selectors
}
