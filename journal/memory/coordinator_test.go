package memory_test

import (
	"testing"
	"testing/synctest"

	"lockstep/actors/shell"
	"lockstep/journal/journaltest"
	"lockstep/journal/memory"
)

func TestCoordinatorContract(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		journaltest.Coordinator(t, memory.NewCoordinator(shell.Env{}), shell.Env{})
	})
}
