package group

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// Move says that the writes of topics have moved to or from this cluster, and the groups that read them too.
type Move struct {
	Topics map[string]bool
	Groups []string // those that the mirror follows
	// Away says that the topics have become copies. Their offsets are then the new writer's to change or delete (X20).
	Away bool
}

// move removes the members from before the move. They may hold positions that the other site has passed, and the
// member id of a static one would fence the id that it got there (X19).
func (s *State) move(m Move, now core.Now) (out outcome) {
	topics := slices.Collect(maps.Keys(m.Topics))
	for _, name := range m.Groups {
		// Connect and schema registries do not name their topics, and the other site may have elected another leader.
		members := s.current(name, now.Mono)
		opaque := len(members.members) > 0 && members.protocolType != consumerType
		switch {
		case !dropMembersOnMove || !opaque && !slices.ContainsFunc(topics, s.subscribed(name, members)):
		case s.hasConsumers(name):
			events, _ := s.removeConsumers(name, slices.Sorted(maps.Keys(s.groups[name].consumers.members)), now)
			out.Events = append(out.Events, events...)
		default:
			t := s.begin(name, now)
			clear(t.pending)
			for _, member := range t.inOrder() {
				t.forget(member)
			}
			t.prepare()
			t.end()
			out.Events, out.Early, out.Late = append(out.Events, t.out.Events...), append(out.Early, t.out.Early...), append(out.Late, t.out.Late...)
		}
	}
	return out
}

// lastHeard is when the newest session of a group's members was last extended, in mono ns.
func (s *State) lastHeard(group string, l *live, now core.Now) (at int64) {
	for _, m := range l.members {
		if m.fresh || m.sessionHeld() {
			return now.Mono
		}
		at = max(at, m.deadline-m.sessionMs*ms)
	}
	if !s.hasConsumers(group) {
		return at
	}
	b, session := s.beats[group], s.session(group)
	for id, m := range s.groups[group].consumers.members {
		switch {
		case b == nil || b.session[id] == 0:
			return now.Mono // its session has yet to be resumed
		case m.classic():
			at = max(at, b.session[id]-m.said.SessionMs*ms)
		default:
			at = max(at, b.session[id]-session)
		}
	}
	return at
}

// handOver turns a group's own offsets into copies, as if the new writer had sent them. That also drops what an
// unfinished transaction of this site holds of those positions.
func (c *offsetCopy) handOver(group string) {
	local := c.state.groups[group]
	if local == nil {
		return
	}
	stored := OffsetsStored{Group: group}
	for _, o := range local.sorted() {
		if c.cmd.Move.Topics[o.Topic] && !o.mirrored() {
			stored.Offsets = append(stored.Offsets, c.stamp(o, true))
		}
	}
	if len(stored.Offsets) > 0 {
		c.events = append(c.events, stored)
	}
}

// mayBeStale reports whether a transaction at another site may have moved an offset on.
func (t TopicPartitions) mayBeStale(o OffsetRecord) bool {
	return sameTopic(o.ID, t.ID) && (o.awaitsFinalCopy() || t.Superseded && o.Transactional && noStartAtFormerWriter)
}
