package sim

import (
	"slices"

	"lockstep/actors/core"
)

// isolateLeader leaves the destination with only a deposed leader, while the rest of the source releases the mirror.
func (s script) isolateLeader() {
	old := s.leader()
	old.isolate(forever)
	s.west.machines[0].cutFrom(old.peers(), forever)
	s.until("a new leader", func() bool { return s.partition().Leader != old.node })
	s.release()
	s.awaitAck()
	s.sleep(2 * sec)
}

// revokeLeaderEarly ends the lease of a leader that cannot hear of it, and that still gets acks=1 requests.
func (s script) revokeLeaderEarly() {
	old := s.leader()
	old.isolate(forever)
	old.revokeEarly()
	s.until("a new leader", func() bool { return s.partition().Leader != old.node })
	if old.proc.cluster.LeaseValid() {
		s.world.found("I68", "%s trusts its lease after node %d has become the leader", old.name, s.partition().Leader)
	}
	s.sleep(s.world.options.NodeLease)
}

// moveController makes another node the controller by restarting the present one.
func (s script) moveController(at *site) {
	at.proc.broker(at.proc.machine.node).stopFor(100 * ms)
	s.settle()
}

// separateRoles moves the controller away from the partition's leader.
func (s script) separateRoles(at *site) {
	for s.sleep(sec); at.proc.newest.Leader(s.id) == at.proc.machine.node; s.sleep(3 * sec) { // a preferred leader may return
		s.moveController(at)
	}
}

// releaseAfterElection makes a leader that has outlived one controller obey the next.
func (s script) releaseAfterElection() {
	s.separateRoles(s.east)
	s.moveController(s.east)
	s.releaseSilently()
}

// releaseNodes releases a destination whose leader times the claim's lease by another clock than its controller.
func (s script) releaseNodes() {
	s.separateRoles(s.west)
	s.releaseSilently()
}

// releaseSilently releases a mirror that cannot hear of it.
func (s script) releaseSilently() {
	for _, m := range s.east.machines {
		m.cutFrom(s.west.machines, forever)
	}
	s.release()
	s.sleep(s.world.options.Lease)
	s.awaitAck()
}

// rollBackAfterPowerLoss kills all nodes. The first to return has lost its newest writes.
func (s script) rollBackAfterPowerLoss() {
	s.startRolledBack(s.leader(), s.world.now)
}

// restoreOneDisk kills all nodes. The first to return has a backup that was taken after a clean shutdown.
func (s script) restoreOneDisk() {
	victim := s.leader()
	victim.proc.broker(victim.node).stopFor(sec)
	s.until("the shutdown", func() bool { return victim.alive() == nil })
	backup := s.world.now
	s.settle()
	s.startRolledBack(victim, backup)
}

// startRolledBack kills the source after the next ack, and starts one node with its disk as it was earlier.
func (s script) startRolledBack(m *machine, to int64) {
	s.awaitAck()
	s.east.kill()
	s.sleep(2 * s.world.options.NodeLease)
	m.rollBack(to)
	m.boot()
	s.until("the node to start", m.running)
	s.sleep(sec)
}

// delayProposal holds up the proposal that admits a follower until that follower has restarted and lost what it had copied.
func (s script) delayProposal() {
	leader, faults := s.leader(), s.world.faults
	follower := slices.DeleteFunc(leader.peers(), func(m *machine) bool { return m == s.east.proc.machine })[0]
	var held []func()
	faults.holdsProposal = func(send func()) { held = append(held, send) }
	register := func() {
		old := s.east.proc.newest.Nodes[follower.node].Boot
		follower.boot()
		for s.waitingFor = "the registration"; s.east.proc.newest.Nodes[follower.node].Boot == old; {
			s.sleep(50 * us)
		}
	}
	follower.kill()
	s.sleep(s.world.options.NodeLease)
	s.awaitAck()
	register()
	behind := s.world.now
	s.until("the proposal", func() bool { return held != nil })
	follower.kill()
	follower.rollBack(behind)
	register()
	follower.pause(sec)
	faults.holdsProposal = nil
	for _, send := range held {
		leader.proc.Go(send)
	}
	s.sleep(sec)
}

func (s script) restartBothSites() {
	for _, at := range s.world.sites {
		at.restartInTurn(s.host)
		s.settle()
	}
	s.awaitAck()
}

// losePush loses the leader's last messages, after which no traffic follows that would repair the loss.
func (s script) losePush() {
	w := s.world
	for _, p := range w.load.producers {
		p.timeout = 30 * sec
	}
	s.awaitAck()
	s.leader().losePeerMessages(sec)
	s.sleep(sec - 100*ms)
	w.load.quietUntil = w.now + 5*sec
	s.sleep(sec)
	s.east.stalledUntil = 0
	w.oracle.recovers(s.east.proc)
	s.sleep(4 * sec)
}

// loseHighWatermark isolates the leader right after an ack. Its successor cannot raise HW, because the mirror is away.
func (s script) loseHighWatermark() {
	s.world.load.producers[1].acks = -1
	s.sleep(sec)
	old, hw := s.leader(), &s.world.oracle.truth(s.id).topHW[0]
	for then := *hw; *hw == then; {
		s.sleep(50 * us)
	}
	old.isolate(forever)
	s.west.machines[0].cutFrom(s.east.machines, forever)
	s.until("a new leader", func() bool { return !slices.Contains([]core.ReplicaID{old.node, core.NoReplica}, s.partition().Leader) })
	s.sleep(3 * sec)
}

// reuseAddress lets the peer addresses of each site lead to the other site for a while, as recycled pod addresses can.
func (s script) reuseAddress() {
	listeners := s.world.net.listeners
	for range 2 {
		for i, m := range s.east.machines {
			a, b := m.peerAddress(), s.west.machines[i].peerAddress()
			listeners[a], listeners[b] = listeners[b], listeners[a]
			m.losePeerMessages(0)
			s.west.machines[i].losePeerMessages(0)
		}
		s.sleep(2 * sec)
		for _, m := range slices.Concat(s.east.machines, s.west.machines) {
			if got := m.proc.cluster.Newest().Cluster; got != m.site.id {
				s.world.found("I69", "%s acts on the metadata of %s", m.name, got)
			}
		}
	}
}
