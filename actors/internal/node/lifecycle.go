package node

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
)

// Replay creates the replicas that topics assign to the node and waits until they have replayed their streams. It
// returns what the controller needs for elections.
func (n *Node) Replay(topics map[core.TopicID]*image.Topic) (image.Broker, []controller.ReplicaLog) {
	var wanted []core.PartitionID
	n.mu.Lock()
	n.running = n.lost == nil
	for _, t := range shell.Entries(n.system.Env, topics) {
		for i, p := range t.Partitions {
			if id := (core.PartitionID{Topic: t.ID, Index: int32(i)}); slices.Contains(p.Replicas, n.id) && n.mayCreate(id) {
				wanted = append(wanted, id)
			}
		}
	}
	n.system.Env.Join(func(done func()) {
		defer n.mu.Unlock()
		replayed := shell.Countdown(2*len(wanted)+1, done)
		for _, id := range wanted {
			n.replicas.put(newReplica(n, id, replayed))
		}
		replayed()
	})
	self := image.Broker{ID: n.id, Live: true, Lossy: n.config.Lossy, Host: n.config.Host, Port: n.config.Port}
	if err := n.Err(); err != nil {
		self.Live, self.Text = false, err.Error()
		return self, nil
	}
	return self, append(n.LogEnds(), n.strays()...)
}

// strays lists the logs on the volume that belong to no replica. The controller drops those of deleted topics.
func (n *Node) strays() (list []controller.ReplicaLog) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	streams, err := n.store.Streams("partition/")
	if err != nil {
		n.system.Logger.Error("cannot list the streams of a volume", "broker", int(n.id), "err", err)
		return nil
	}
	for _, s := range streams {
		if id, ok := partitionIn(s); ok && n.replicas.get(id) == nil {
			n.system.Logger.Info("found data that belongs to no current topic", "broker", int(n.id), "stream", string(s))
			list = append(list, controller.ReplicaLog{ID: id, Replica: n.id, LastEpoch: core.NoEpoch})
		}
	}
	return list
}

// Serve waits until the node has acted on the current image, and starts its background work.
func (n *Node) Serve() {
	n.system.Env.Join(n.WhenCurrent)
	n.cleaner.Start()
}

// Stop closes the replicas before the broker is fenced, so that the election compares logs that no longer grow.
func (n *Node) Stop(reply func(controller.Done, *shell.Failed)) {
	n.removeAll(func() { n.fence("stopped by an operator", reply) })
}

func (n *Node) removeAll(done func()) {
	n.mu.Lock()
	n.running = false
	n.stopping++
	closed := shell.Countdown(n.replicas.count+1, func() {
		done()
		n.stopped()
	})
	for r := range n.replicas.all(n.system.Env) {
		n.remove(r, closed)
	}
	n.mu.Unlock()
	closed()
}

func (n *Node) fence(reason string, reply func(controller.Done, *shell.Failed)) {
	n.mu.Lock()
	n.stopping++
	n.mu.Unlock()
	n.mode.reportStopped(reason, func(done controller.Done, failed *shell.Failed) {
		reply(done, failed)
		n.stopped()
	})
}

// stopped ends one of the operations that n.stopping counts.
func (n *Node) stopped() {
	var starts []func()
	n.mu.Lock()
	if n.stopping--; n.stopping == 0 {
		starts, n.starts = n.starts, nil
	}
	n.mu.Unlock()
	for _, start := range starts {
		start()
	}
}

// Start undoes Stop, and reopens a lost volume. It first waits until earlier stops are complete and in the node's image.
func (n *Node) Start(reply func(controller.Done, *shell.Failed)) {
	postponed := func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.stopping > 0 {
			n.starts = append(n.starts, func() { n.Start(reply) })
		}
		return n.stopping > 0
	}
	restart := func() {
		if !postponed() { // by a stop that came meanwhile
			n.mode.restart(reply)
		}
	}
	if !startWithCurrentImage {
		n.io.Post(restart)
	} else if !postponed() {
		n.WhenCurrent(func() { n.io.Post(restart) })
	}
}

// reopen replaces a lost volume. A healthy one stays.
func (n *Node) reopen() (lossy bool, err error) {
	if n.Err() == nil {
		return false, nil
	}
	if n.config.Reopen == nil {
		return false, fmt.Errorf("broker %d lost its volume (%w); restart the process to open it again", n.id, n.Err())
	}
	n.system.Env.Join(n.removeAll)
	store, lossy, err := n.config.Reopen(n.id)
	if err != nil {
		return false, fmt.Errorf("broker %d: %w", n.id, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.store, n.lost = store, nil
	n.observeSyncs()
	return lossy, nil
}

// volumeLost fences the broker after a journal error. Its replicas respond with KAFKA_STORAGE_ERROR from then on.
func (n *Node) volumeLost(err error) {
	n.mu.Lock()
	if n.lost != nil {
		n.mu.Unlock()
		return
	}
	n.lost = err
	for r := range n.replicas.all(n.system.Env) {
		if poisonWholeVolume {
			r.partition.Poison(err)
			if hw := r.highwater.Load(); hw != nil {
				hw.Poison(err)
			}
		}
	}
	n.mu.Unlock()
	n.system.Logger.Error("volume lost", "broker", int(n.id), "dir", n.config.Dir, "err", err)
	n.fence(fmt.Sprintf("volume lost: %v; repair it and %s", err, n.mode.restartRemedy()), func(controller.Done, *shell.Failed) {})
	if n.config.VolumeLost != nil {
		n.config.VolumeLost(n.id, err)
	}
}

// Close ends all actors of the node. The control plane must still be running.
func (n *Node) Close() { n.mode.close(n.closeActors) }

func (n *Node) closeActors() {
	n.cleaner.Close()
	n.system.Env.Join(n.io.Close) // first, because a restart in flight creates replicas
	n.system.Env.Join(n.feed.inbox.Close, func(done func()) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.running = false
		closed := shell.Countdown(n.replicas.count+1, done)
		for r := range n.replicas.all(n.system.Env) {
			r.close(closed) // it stays listed, because an election in flight needs the end of its log
		}
		closed()
	})
}
