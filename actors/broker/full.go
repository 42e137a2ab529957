package broker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/perr"
)

const fullCheckInterval = int64(100 * time.Millisecond)

// FullVolumes lists the brokers whose volumes have less free space than their reserve. Callers must not modify it.
func (c *Cluster) FullVolumes() []core.ReplicaID {
	if full := c.full.Load(); full != nil {
		return *full
	}
	return nil
}

// BlockedByFullVolume returns an error if a partition cannot accept batches until a volume has space again.
func (c *Cluster) BlockedByFullVolume(p image.Partition) error {
	members, evictable := controller.FullInISR(p, c.FullVolumes())
	if len(members) == 0 || evictable {
		return nil
	}
	return fmt.Errorf("broker %d: %w", members[0], journal.ErrFull)
}

// fullWatcher keeps brokers with full volumes from holding up the others.
type fullWatcher struct {
	cluster *Cluster
	inbox   *shell.Inbox[struct{}]
	scanned *image.Image // the last image in which there was nothing to evict
}

func watchFullVolumes(c *Cluster) *fullWatcher {
	w := &fullWatcher{cluster: c}
	w.inbox = shell.SpawnInbox(c.system, "full-volumes", func(struct{}) { w.check() })
	w.schedule()
	return w
}

func (w *fullWatcher) schedule() {
	w.cluster.system.Clock.Wake(w.cluster.Now().Mono+fullCheckInterval, func() { w.inbox.Post(struct{}{}) })
}

func (w *fullWatcher) check() {
	c := w.cluster
	var full []core.ReplicaID
	for _, b := range c.brokers {
		if store := b.volume(); store != nil && errors.Is(store.Admit(), journal.ErrFull) {
			full = append(full, b.id)
		}
	}
	if !slices.Equal(full, c.FullVolumes()) {
		w.publish(full)
	}
	img := c.Newest()
	if len(full) == 0 || img == w.scanned || !anyEvictable(img, full) {
		w.scanned = img
		w.schedule()
		return
	}
	var logs []controller.ReplicaLog
	for _, b := range c.brokers {
		logs = append(logs, b.logs()...)
	}
	c.controller.Ask(func(ref core.RequestID) controller.Command {
		return controller.EvictFull{Ref: ref, Brokers: full, Logs: logs}
	}, func(any) { w.schedule() })
}

func (w *fullWatcher) publish(full []core.ReplicaID) {
	c := w.cluster
	before := c.FullVolumes()
	c.full.Store(&full)
	w.scanned = nil
	for _, b := range c.brokers {
		was, is := slices.Contains(before, b.id), slices.Contains(full, b.id)
		switch {
		case is && !was:
			c.system.Logger.Error("volume is full and accepts no new records; grow the file system, lower retention or delete topics", "broker", int(b.id), "dir", b.slot.Dir)
		case was && !is:
			c.system.Logger.Info("volume is no longer full", "broker", int(b.id), "dir", b.slot.Dir)
		}
		for _, r := range b.Replicas() {
			r.tellImage()
			if was && !is {
				r.partition.Tell(partition.Resync{})
			}
		}
	}
}

func anyEvictable(img *image.Image, full []core.ReplicaID) bool {
	for _, t := range img.Topics {
		for _, p := range t.Partitions {
			if _, evictable := controller.FullInISR(p, full); evictable {
				return true
			}
		}
	}
	return false
}

// copyingPaused reports whether this follower leaves its volume's reserve alone. A member of the ISR keeps copying,
// because acknowledgements wait for it; it is either about to be evicted or its leader admits nothing new.
func (r *Replica) copyingPaused() bool {
	c := r.broker.cluster
	if !slices.Contains(c.FullVolumes(), r.broker.id) {
		return false
	}
	p, _ := c.Newest().Partition(r.id)
	return !slices.Contains(p.ISR, r.broker.id)
}

// admit returns why this leader cannot append batches now.
func (r *Replica) admit() error {
	c := r.broker.cluster
	if err := r.store.Admit(); err != nil || len(c.FullVolumes()) == 0 {
		return err
	}
	p, _ := c.Newest().Partition(r.id)
	return c.BlockedByFullVolume(p)
}

// refuse answers a command that was not admitted. A mirror still takes over the log start of its source,
// because following the source's deletions is how a full destination gets space back.
func (r *Replica) refuse(ref core.RequestID, cmd partition.Command, cause error, reply func(any)) {
	failed := shell.Failed{Code: perr.KafkaStorageError, Text: cause.Error()}
	fetched, mirrored := cmd.(partition.AppendMirrored)
	switch {
	case !mirrored || !errors.Is(cause, journal.ErrFull):
		reply(failed)
	case len(fetched.Batches) == 0:
		r.partition.AskAs(ref, fetched, reply)
	default:
		fetched.SourceHW, fetched.Batches = min(fetched.SourceHW, r.View().LEO), nil
		r.partition.AskAs(ref, fetched, func(any) { reply(failed) })
	}
}

// admitCompaction returns why compaction cannot write this many bytes now.
func (r *Replica) admitCompaction(bytes int) error {
	if store, ok := r.store.(interface{ MakeRoom(int64) error }); ok {
		return store.MakeRoom(int64(bytes))
	}
	return r.store.Admit()
}
