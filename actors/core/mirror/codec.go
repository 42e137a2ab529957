package mirror

import (
	"slices"
)

func (s *State) snapshot() []byte {
	out := Snapshot{
		Mirror: s.name, Exists: s.exists, Source: s.source, Config: settingRecords(s.config),
		Patterns: s.patterns, Witnessed: s.witnessed, Pairing: s.pairing,
	}
	out.Topics = slices.Grow(out.Topics, len(s.topics))
	for _, t := range s.sorted() {
		out.Topics = append(out.Topics, t.TopicRecord)
	}
	out.Listings, out.LastListedMs, out.Former = s.sortedListings(), s.lastListedMs, s.sortedFormer()
	return out.AppendTo(nil)
}

func restore(name string, b []byte) (*State, error) {
	var in Snapshot
	if err := in.ReadFrom(b); err != nil {
		return nil, err
	}
	s := newState(name)
	s.name, s.exists, s.source, s.config = in.Mirror, in.Exists, in.Source, settings(in.Config)
	s.witnessed, s.pairing, s.lastListedMs = in.Witnessed, in.Pairing, in.LastListedMs
	if s.patterns = in.Patterns; len(in.Include)+len(in.Exclude) > 0 {
		s.patterns = upgradedPatterns(in.Include, in.Exclude, in.Desired)
	}
	for _, r := range in.Topics {
		r.Partitions = slices.Clone(r.Partitions)
		s.add(newTopic(r))
	}
	for _, l := range in.Listings {
		s.listings[l.Topic] = l
	}
	for _, r := range in.Former {
		s.former[r.Topic.Topic] = r
	}
	return s, nil
}
