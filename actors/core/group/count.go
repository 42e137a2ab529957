package group

import (
	"fmt"
	"slices"

	"lockstep/protocol/perr"
)

// checkGroupLimit refuses a group that the shard does not have yet. The code is not retriable, because groups
// expire only after days and a client would otherwise hang without a reason.
func (s *State) checkGroupLimit(group string) (perr.Code, string) {
	limit := int(s.settings.MaxShardGroups)
	if limit == 0 || len(s.groups)+len(s.live) < limit || s.known(group) {
		return perr.None, ""
	}
	count := len(s.groups)
	for name := range s.live {
		if s.groups[name] == nil {
			count++
		}
	}
	if count < limit {
		return perr.None, ""
	}
	return perr.PolicyViolation, fmt.Sprintf("the coordinator of group %s has %d groups and lockstep.group.shard.max.groups is %d: "+
		"delete unused groups or raise the limit", group, count, limit)
}

// refuseNewGroup returns the answer to a command that would create a group beyond the limit, or nil.
// Mirrored offsets are exempt, since a failover needs all of them.
func (s *State) refuseNewGroup(cmd Command) Effect {
	switch c := cmd.(type) {
	case JoinGroup:
		if code, text := s.checkGroupLimit(c.Group); code != perr.None {
			return Joined{Ref: c.Ref, Code: code, Text: text, Generation: -1, MemberID: c.MemberID}
		}
	case ConsumerBeat:
		if code, text := s.checkGroupLimit(c.Group); code != perr.None {
			return ConsumerBeaten{Ref: c.Ref, Code: code, Text: text, MemberID: c.MemberID, Epoch: c.Epoch}
		}
	case OffsetCommit:
		if code, text := s.checkGroupLimit(c.Group); code != perr.None {
			return OffsetsCommitted{Ref: c.Ref, Codes: slices.Repeat([]perr.Code{code}, len(c.Offsets)), Text: text}
		}
	case TxnOffsetCommit:
		if code, text := s.checkGroupLimit(c.Group); code != perr.None {
			return OffsetsCommitted{Ref: c.Ref, Codes: slices.Repeat([]perr.Code{code}, len(c.Offsets)), Text: text}
		}
	default: // creates no group
	}
	return nil
}
