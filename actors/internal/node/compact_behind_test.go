package node_test

import (
	"testing"

	"lockstep/actors/internal/node"
)

// R04: a replica that was the leader before an unclean election holds a longer log, and what its records are is not known
// before its leader has compared it: a key that was deleted meanwhile must not come back with it.
func TestTombstonesWaitForAReplicaThatWasNotCompared(t *testing.T) {
	r := memoryRig(t, 2)
	leader := r.compacts("t", "unclean.leader.election.enable", "true")
	id, first := leader.ID(), leader.Broker()
	second := 3 - first
	r.put(leader, "a=1")
	answerTo(r.StopBroker, second)
	leader = r.leader(id)
	r.put(leader, "x=1", "x=2", "x=3", "x=4", "x=5")
	answerTo(r.StopBroker, first)
	answerTo(r.StartBroker, second)
	leader = r.leader(id)
	r.put(leader, "a", "b=1", "end=1")
	r.becomes(leader, "1:a 2:b=1 3:end=1")

	leader.RoleLock().Lock() // it does not hear that the other one is back
	answerTo(r.StartBroker, first)
	var back *node.Replica
	r.eventually("the longer log is there", func() bool {
		var ok bool
		back, ok = r.replica(first, id)
		return ok && back.View().LEO == 6
	})
	for range 5 {
		r.look()
	}
	got := r.shown(leader)
	leader.RoleLock().Unlock()
	if got != "1:a 2:b=1 3:end=1" {
		t.Errorf("nobody has compared the longer log, and what is left is %s", got)
	}
	r.becomes(leader, "2:b=1 3:end=1")
	r.becomes(back, "2:b=1 3:end=1")
}
