//go:build !mutants

package shell

const (
	effectsWaitForFsync = true // D1: a crash could undo what a client or a peer was told
)
