package controlapi

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/messages"
	"lockstep/protocol/wire"
)

// reservedNames returns a function that says why a client may not create a topic here, or "" if it may. A name that a
// mirror's pattern selects is reserved for the source's topic (D26). The exception is a name that the source mirrors
// from this cluster in turn: sites that protect each other could otherwise create the topic at neither.
func (h *Handlers) reservedNames(all []mirror.Description) func(name string) string {
	img, selectors := h.Cluster.Newest(), h.selectorsOf(all)
	moved := movedNames(img)
	return func(name string) string {
		if why := moved(name); why != "" {
			return why
		}
		for i, d := range all {
			mutual := func(p image.MirrorPatterns) bool {
				return p.Key.Cluster == d.SourceCluster && p.Selector.Select(name) != pattern.Skip
			}
			if selectors[i].Select(name) != pattern.Skip && !slices.ContainsFunc(img.Patterns, mutual) {
				return fmt.Sprintf("topic name %q matches a pattern of mirror %s: create the topic on cluster %s, or free the name with --alter --mirror %[2]s --exclude", name, wire.ShellQuote(d.Mirror), d.SourceCluster)
			}
		}
		return ""
	}
}

// movedNames is reservedNames for a former writer that does not follow its successor yet (C11).
func movedNames(img *image.Image) func(name string) string {
	successors := slices.DeleteFunc(slices.Clone(img.Patterns), func(p image.MirrorPatterns) bool { return !awaitsFailback(img, p) })
	return func(name string) string {
		for _, p := range successors {
			if p.Moved.Select(name) != pattern.Skip && formerWriterLeavesNames {
				return fmt.Sprintf("topic name %q matches a pattern of mirror %s, with which cluster %s has taken over the writes: create the topic there. "+
					"To create it here, first fail back, or delete the topics that have moved", name, wire.ShellQuote(p.Key.Mirror), p.Key.Cluster)
			}
		}
		return ""
	}
}

// awaitsFailback reports whether a mirror has taken over with its patterns, and this cluster still has a topic that it
// handed over, and has taken none back.
func awaitsFailback(img *image.Image, p image.MirrorPatterns) (handedOver bool) {
	if len(p.Moved.Rules) == 0 {
		return false
	}
	for id, t := range img.Topics {
		switch fence := img.Sync[id].Fence; {
		case orders.Role(img, id) != partition.Writable || core.IsOldCopy(t.Name):
		case fence.Moved:
			handedOver = handedOver || fence.By == p.Key
		case routing.WasTakenOver(t) && p.Moved.Select(t.Name) != pattern.Skip:
			return false
		}
	}
	return handedOver
}

// selectorsOf compiles the mirrors' patterns, unless they are the same as last time.
func (h *Handlers) selectorsOf(all []mirror.Description) []pattern.Selector {
	current := func(s pattern.Selector, d mirror.Description) bool { return s.Equal(d.Patterns.Selection) }
	if last := h.selectors.Load(); last != nil && slices.EqualFunc(*last, all, current) {
		return *last
	}
	selectors := make([]pattern.Selector, len(all))
	for i, d := range all {
		selectors[i] = d.Patterns.Compile()
	}
	h.selectors.Store(&selectors)
	return selectors
}

func describePatterns(out *messages.DescribeClusterMirrorsResponseMirror, d mirror.PatternsDescription) {
	retired := pattern.Selection{Rules: d.Retired}
	out.SyncPatterns, out.StoppedPatterns = d.Patterns(pattern.Sync), d.Patterns(pattern.Skip)
	out.RetiredPatterns, out.RetiredSyncPatterns = retired.Patterns(pattern.Async, pattern.Sync), retired.Patterns(pattern.Sync)
	out.PatternsUnconfirmed, out.PatternGaps = d.Unconfirmed, d.Gaps
	for _, t := range d.Deleted {
		if t.Generation != 0 {
			out.OwnDeletions = append(out.OwnDeletions, messages.DescribeClusterMirrorsResponseOwnDeletion{TopicId: t.Topic, Generation: int64(t.Generation), DataIncarnation: t.Incarnation})
		}
	}
}
