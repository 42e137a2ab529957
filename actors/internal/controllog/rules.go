//go:build !mutants

package controllog

const (
	guardControlAppends = true // N7: a deposed controller would write over its successor's events
	confirmBarriers     = true // N7: a deposed controller would answer from stale state
	copyBeforeEffects   = true // N7: a decision that only etcd holds would be missing after a rebuild
	detectEtcdRollback  = true // N7: a restored etcd would undo decisions that have taken effect
	rebuildFromAllNodes = true // N7: an absent node may be the only one with the newest decisions
	awaitUnknownNodes   = true // N7: a stale node that knows of no other would replace the log with its own copy
	electAfterKnownTerm = true // N7: a controller that the candidate has never seen may still trust a revoked lease
	resumeCatchUp       = true // I65: a catch-up that outlasts the time between compactions would start over for ever
	epochsSpanRebuilds  = true // N5: the revisions of a new etcd start again at 1
)
