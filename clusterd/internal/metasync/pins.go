package metasync

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
)

// pins are the overrides, with their values, that only stand for a default of the source. They are not passed on as
// overrides, or a failback would fix a value at the site that never set it.
type pins map[string]string

// without returns the pins that are left once an operator has made a change.
func (p pins) without(change controller.AlterTopic) pins {
	left := maps.Clone(p)
	maps.DeleteFunc(left, func(name, _ string) bool { return states(change, name) })
	return left
}

func states(change controller.AlterTopic, name string) bool {
	_, set := change.Set[name]
	return change.Whole || set || slices.Contains(change.Delete, name)
}

// defaultsChange is an operator's change of the cluster-wide broker defaults.
type defaultsChange struct {
	request controller.AlterBroker
	before  map[string]string
	after   controller.Layers
}

// ends reports whether a pin gives way to this site's default. A request that leaves that default as it was must not
// remove records, because a tool may repeat it at any time.
func (c defaultsChange) ends(name, pinned string) bool {
	spec, _ := controller.FindSetting(name)
	return slices.ContainsFunc(append([]controller.Synonym{{Name: name}}, spec.Defaults...), func(d controller.Synonym) bool {
		_, set := c.request.Set[d.Name]
		repeated := set || slices.Contains(c.request.Delete, d.Name)
		return c.before[d.Name] != c.after.Cluster[d.Name] || repeated && keepsRecords(name, pinned, c.after.Effective(name))
	})
}

// keepsRecords reports whether a new value of a setting is known to remove no record earlier than the old one.
func keepsRecords(name, before, after string) bool {
	if name != "retention.ms" && name != "retention.bytes" {
		return before == after || !slices.Contains(cleanupSettings, name)
	}
	old, _ := strconv.ParseInt(before, 10, 64) // both were checked when they were stored
	next, _ := strconv.ParseInt(after, 10, 64)
	return next < 0 || old >= 0 && next >= old
}

// DefaultsAltered lets the topics that this site has taken over inherit the cluster-wide defaults that a request has just
// set or deleted. before has the earlier ones.
func (s *Service) DefaultsAltered(ctx context.Context, request controller.AlterBroker, before map[string]string) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	img := s.Cluster.Newest()
	change := defaultsChange{request, before, s.Cluster.Brokers()[0].Layers(img, nil)}
	var calls []func() error
	for id, t := range shell.Entries(s.env, img.Topics) {
		ended := maps.Clone(s.store.get(topicKey(id)).Pinned)
		maps.DeleteFunc(ended, func(name, value string) bool { return t.Config[name] != value || !change.ends(name, value) })
		if len(ended) > 0 && !img.IsCopy(id) {
			calls = append(calls, func() error { return s.alterTopic(ctx, controller.AlterTopic{ID: id, DeleteIf: ended}) })
		}
	}
	return s.parallel(calls)
}
