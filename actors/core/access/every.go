package access

import "strings"

// MayAllWithPrefix reports whether the asker may perform op on every resource, present or future, whose name starts
// with prefix.
func (a Asker) MayAllWithPrefix(op Operation, t ResourceType, prefix string) bool {
	if !a.Settings.On || a.Settings.Super[a.Principal] {
		return true
	}
	// The verdict can only differ where an ACL names something, so one sample per ACL and one for the rest suffice.
	const unnamed = "\x00"
	for at := range a.Rules.literal {
		if at.kind == t && strings.HasPrefix(at.name, prefix) && !a.May(op, t, at.name) {
			return false
		}
	}
	for _, p := range a.Rules.prefixed[t] {
		if strings.HasPrefix(p.name, prefix) && !a.May(op, t, p.name+unnamed) {
			return false
		}
	}
	return a.May(op, t, prefix+unnamed)
}
