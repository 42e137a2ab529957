package transaction

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// AbortInGroups aborts the open transactions of groups whose pending offsets are about to be replaced, by those of another
// cluster or by the end of a cut log. A later commit would succeed without them (X20, R12). Answered by AbortedInGroups.
type AbortInGroups struct {
	Ref    core.RequestID
	Groups map[string]bool
}

// AbortedInGroups answers AbortInGroups once the decisions are durable.
type AbortedInGroups struct{ Ref core.RequestID }

// ReplyTo names the request.
func (e AbortedInGroups) ReplyTo() core.RequestID { return e.Ref }

func (AbortInGroups) isCommand()  {}
func (AbortedInGroups) isEffect() {}

func (s *State) abortInGroups(c AbortInGroups, now core.Now) (out outcome) {
	first := int64(0)
	for _, id := range slices.Sorted(maps.Keys(s.open)) {
		if movedOffsetsAbort && slices.ContainsFunc(s.txns[id].openGroups(), func(group string) bool { return c.Groups[group] }) {
			t := s.begin(id, now)
			t.fence()
			t.finish()
			first = t.join(&out, first)
		}
	}
	s.arm(&out, first)
	answer(&out, AbortedInGroups{Ref: c.Ref})
	return out
}
