package journal

import "lockstep/actors/core"

// UncachedAppender is implemented by Volumes that use the page cache.
type UncachedAppender interface {
	// AppendUncached is Append for entries that are unlikely to be read. Large ones leave the page cache once they are durable.
	AppendUncached(s Stream, entries []core.Entry, done Done) Seq
}
