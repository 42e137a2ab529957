package node

import (
	"lockstep/actors/core"
	"lockstep/journal"
)

// replicaLog keeps a follower's batches out of the page cache, because readers go to the leader.
type replicaLog struct {
	journal.Journal
	replica *Replica
}

// log is the journal of the partition actor.
func (r *Replica) log() journal.Journal {
	if _, ok := r.store.(journal.UncachedAppender); !ok {
		return r.store
	}
	return replicaLog{r.store, r}
}

func (l replicaLog) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	if store, ok := l.Journal.(journal.UncachedAppender); ok && !l.replica.view.Load().IsLeader {
		return store.AppendUncached(s, entries, done)
	}
	return l.Journal.Append(s, entries, done)
}
