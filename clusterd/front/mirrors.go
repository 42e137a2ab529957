package front

import (
	"fmt"
	"sort"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// withMirrors calls use with the descriptions of this cluster's mirrors, by name. Without mirrors that
// happens before it returns.
func (f *Front) withMirrors(use func([]mirror.Description)) {
	names := f.cluster.Mirrors()
	list := make([]mirror.Description, len(names))
	done := countdown(len(names), func() {
		var there []mirror.Description
		for _, d := range list {
			if d.Exists {
				there = append(there, d)
			}
		}
		sort.Slice(there, func(i, j int) bool { return there[i].Mirror < there[j].Mirror })
		use(there)
	})
	for i, name := range names {
		shell.Ask(f.cluster.ToMirror(name), mirror.Describe{}, func(d mirror.Described, _ *shell.Failed) {
			list[i] = d.Mirror
			done()
		})
	}
}

// describable are the mirrors that the asker may see.
func (f *Front) describable(from Client, all []mirror.Description) (seen []mirror.Description) {
	for _, d := range all {
		if f.seesMirror(from, string(d.Mirror)) {
			seen = append(seen, d)
		}
	}
	return seen
}

func (f *Front) seesMirror(from Client, name string) bool {
	return f.sees(from, access.Describe, access.ClusterMirror, name)
}

// withMirror calls use with one mirror, ok false if this cluster has none of that name.
func (f *Front) withMirror(name core.MirrorName, use func(d mirror.Description, ok bool)) {
	f.withMirrors(func(all []mirror.Description) {
		for _, d := range all {
			if d.Mirror == name {
				use(d, true)
				return
			}
		}
		use(mirror.Description{}, false)
	})
}

// noMirror says that this cluster has no mirror of a name. Whoever asks the source for its destination's mirror, which is one
// wrong --bootstrap-server away, must hear which cluster answered.
func (f *Front) noMirror(name core.MirrorName) string {
	return fmt.Sprintf("no mirror %q in cluster %s: connect to the mirror's destination cluster; use --list to see mirrors, or --create to add one", name, f.cluster.ID())
}

// askMirror sends a request about a mirror as a whole.
func (f *Front) askMirror(name core.MirrorName, request shell.Request[mirror.Command, mirror.Answered], reply func(perr.Code, string)) {
	shell.Ask(f.cluster.ToMirror(name), request, func(a mirror.Answered, failed *shell.Failed) {
		if failed != nil {
			a.Code, a.Text = perr.CoordinatorNotAvailable, failed.Text
		}
		reply(a.Code, a.Text)
	})
}

type mirrorTopicsRequest = shell.Request[mirror.Command, mirror.TopicsAnswered]

func (f *Front) askMirrorTopics(name core.MirrorName, request mirrorTopicsRequest, reply func(mirror.TopicsAnswered)) {
	shell.Ask(f.cluster.ToMirror(name), request, func(a mirror.TopicsAnswered, failed *shell.Failed) {
		if failed != nil {
			a.Code, a.Text = perr.CoordinatorNotAvailable, failed.Text
		}
		reply(a)
	})
}
