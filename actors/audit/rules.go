//go:build !mutants

package audit

const (
	missingNodeIsUnknown = true // N14: a node that cannot be read may hold the ledger of unprotected acks
	olderCopyIsUnknown   = true // N14: a directory that was copied before the others proves nothing after its own end
)
