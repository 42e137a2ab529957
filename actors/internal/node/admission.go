package node

import (
	"errors"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/perr"
)

// Tell hands over a command without a reply.
func (r *Replica) Tell(cmd partition.Command) {
	r.wake()
	r.partition.Tell(cmd)
}

// Ask implements shell.Target. Appends get shell.Failed while a volume is full.
func (r *Replica) Ask(build func(core.RequestID) partition.Command, reply func(any)) core.RequestID {
	ref := r.node.system.NextRequest()
	r.ask(ref, build(ref), reply)
	return ref
}

// Unpark forgets a parked fetch and its reply function. The wake-up may already be on its way.
func (r *Replica) Unpark(ref core.RequestID) {
	r.partition.Cancel(ref, partition.UnparkFetch{Ref: ref})
}

func (r *Replica) ask(ref core.RequestID, cmd partition.Command, reply func(any)) {
	switch cmd.(type) {
	case partition.ExportTransactions: // reads what no role changes
		r.partition.AskAs(ref, cmd, reply)
		return
	case partition.FenceMirror, partition.WritePidReset:
		if answer := r.answerIdle(cmd); answer != nil {
			reply(answer)
			return
		}
	case partition.AppendMirrored, partition.AdoptSource:
		reply = r.countCopying(reply)
	default:
	}
	r.wake()
	if produce, ok := cmd.(partition.AppendBatch); ok {
		if reply, ok = r.mode.guardProduce(produce, reply); !ok {
			return
		}
	}
	switch cmd.(type) {
	case partition.AppendBatch, partition.AppendMirrored, partition.WriteMarker:
		// A write that fails later would cost the whole volume.
		if err := r.admit(); err != nil {
			if lost := r.store.Err(); lost != nil {
				r.node.volumeLost(lost)
			}
			r.refuse(ref, cmd, err, reply)
			return
		}
	default:
	}
	r.partition.AskAs(ref, cmd, reply)
}

// admit returns why this leader cannot append batches now.
func (r *Replica) admit() error {
	full := r.node.control.FullVolumes()
	if err := r.store.Admit(); err != nil || len(full) == 0 {
		return err
	}
	p, _ := r.node.control.Newest().Partition(r.id)
	return Blocked(p, full)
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

// copyingPaused reports whether this follower leaves its volume's reserve alone. A member of the ISR keeps copying,
// because acknowledgements wait for it; it is either about to be evicted or its leader admits nothing new.
func (r *Replica) copyingPaused() bool {
	c := r.node.control
	if !slices.Contains(c.FullVolumes(), r.node.id) {
		return false
	}
	p, _ := c.Newest().Partition(r.id)
	return !slices.Contains(p.ISR, r.node.id)
}

// Blocked returns an error if a partition cannot accept batches until one of the full volumes has space again.
func Blocked(p image.Partition, full []core.ReplicaID) error {
	if members, evictable := controller.FullInISR(p, full); len(members) > 0 && !evictable {
		return fmt.Errorf("broker %d: %w", members[0], journal.ErrFull)
	}
	return nil
}

// Full implements seam.Node.
func (n *Node) Full() bool {
	n.mu.RLock()
	store := n.store
	n.mu.RUnlock()
	return store != nil && errors.Is(store.Admit(), journal.ErrFull)
}

// FullVolumesChanged implements seam.Node.
func (n *Node) FullVolumesChanged(before, now []core.ReplicaID) {
	was, is := slices.Contains(before, n.id), slices.Contains(now, n.id)
	switch {
	case is && !was:
		n.system.Logger.Error("volume is full and accepts no new records; grow the file system, lower retention or delete topics", "broker", int(n.id), "dir", n.config.Dir)
	case was && !is:
		n.system.Logger.Info("volume is no longer full", "broker", int(n.id), "dir", n.config.Dir)
	}
	for _, r := range n.Replicas() {
		r.tellImage()
		if was && !is {
			r.partition.Tell(partition.Resync{})
		}
	}
}
