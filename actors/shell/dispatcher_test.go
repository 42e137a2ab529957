package shell

import (
	"sync"
	"testing"
	"testing/synctest"
)

func TestBlockedActorsHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(*testing.T) { // fails on a deadlock
		const actors = 10 * activationsPerWorker
		var d dispatcher
		var started sync.WaitGroup
		started.Add(actors)
		for range actors {
			d.Schedule(func() {
				started.Done()
				started.Wait()
			})
		}
		started.Wait()
	})
}
