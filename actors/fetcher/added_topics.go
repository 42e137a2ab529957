package fetcher

import (
	"context"
	"maps"
	"slices"

	"lockstep/actors/core"
)

// largeMirror is the number of partitions above which adding a topic does not read the metadata of all the others.
const largeMirror = 1000

// locateAdded finds the leaders of new topics. Whatever is out of the ordinary is left to a full metadata read.
func (m *mirrorRun) locateAdded() {
	added := slices.DeleteFunc(m.added, func(id core.TopicID) bool { return m.topics[id].Partitions == 0 })
	if m.added = nil; len(added) == 0 || m.wanted {
		return
	}
	m.wanted = true
	if len(m.leaders) <= largeMirror {
		return
	}
	var md metadata
	err := m.tryBrokers(func(ctx context.Context, conn *Conn) (err error) {
		md, err = m.describeMirrored(ctx, conn, added)
		return err
	})
	if err != nil || !maps.Equal(md.brokers, m.brokers) {
		return
	}
	m.readLeaders(md, m.env.Now())
	led := map[core.TopicID]int32{}
	for _, t := range md.topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Leader >= 0 && p.LeaderEpoch >= 0 {
				led[t.TopicID]++
			}
		}
	}
	m.wanted = slices.ContainsFunc(added, func(id core.TopicID) bool { return led[id] < m.topics[id].Partitions })
}
