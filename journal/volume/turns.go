package volume

import "runtime"

// turns limits one kind of background work to half of the cores. The volumes of a process hold replicas of the same
// streams, so without it they would all do that work at the same moment, and requests would wait for a core.
//
// A volume whose work is urgent goes ahead without a turn, because the holder's disk may hang.
type turns chan struct{}

var snapshotTurns, cleaningTurns = newTurns(), newTurns()

func newTurns() turns { return make(turns, max(1, runtime.GOMAXPROCS(0)/2)) }

// try takes a turn if one is free.
func (t turns) try() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t turns) end() { <-t }
