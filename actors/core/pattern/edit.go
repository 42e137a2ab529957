package pattern

// Edit is what a selection mirrors after an operator's change. A source returns it to a destination that has lost it (C18).
type Edit struct {
	AtMs                 int64
	Async, Sync, Exclude []string
	SyncTopics           [][16]byte // the ids of the topics that the mirror has registered
}

// EditedAt describes the selection as the result of a change.
func (s Selection) EditedAt(ms int64, syncTopics [][16]byte) Edit {
	return Edit{AtMs: ms, SyncTopics: syncTopics, Async: s.Patterns(Async), Sync: s.Patterns(Sync), Exclude: s.Exclude}
}

// Mirrors reports whether any rule selects topics.
func (s Selection) Mirrors() bool { return len(s.Patterns(Async, Sync)) > 0 }
