package orders

import "lockstep/actors/core/partition"

// Ahead reports whether a later view of the same leader may answer a question that v does not: then the question waits
// at the leader for it.
func Ahead(q partition.ReadLeaderLog, v partition.View) bool {
	return v.Epoch < q.Epoch || v.Epoch == q.Epoch && v.IsLeader && (v.LEO <= q.From || v.Term < q.Term && readsStayInTheirTerm)
}

// Serves reports whether the log of v is the one with which a follower has aligned. A view follows a truncation only once
// that is durable, and the follower may have heard of the new term before (R4).
func Serves(q partition.ReadLeaderLog, v partition.View) bool {
	return v.IsLeader && v.Epoch == q.Epoch && (v.Term == q.Term || !readsStayInTheirTerm)
}
