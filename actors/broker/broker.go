package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/histogram"
	"lockstep/actors/internal/node"
	"lockstep/journal"
)

// Broker is a node as request handlers see it. Its methods, and those of Replica, are documented in package node.
// Neither is an alias, because API checkers count a move to another package as a change of type.
type Broker node.Node

func (b *Broker) node() *node.Node                               { return (*node.Node)(b) }
func (b *Broker) ID() core.ReplicaID                             { return b.node().ID() }
func (b *Broker) Err() error                                     { return b.node().Err() }
func (b *Broker) Image() *image.Image                            { return b.node().Image() }
func (b *Broker) HoldImage(hold bool)                            { b.node().HoldImage(hold) }
func (b *Broker) Dir() string                                    { return b.node().Dir() }
func (b *Broker) Space() (total, usable int64, err error)        { return b.node().Space() }
func (b *Broker) SyncTimes() (histogram.Snapshot, bool)          { return b.node().SyncTimes() }
func (b *Broker) ProducerID(reply func(id int64, text string))   { b.node().ProducerID(reply) }
func (b *Broker) Compacts(img *image.Image, t *image.Topic) bool { return b.node().Compacts(img, t) }

func (b *Broker) Layers(img *image.Image, t *image.Topic) controller.Layers {
	return b.node().Layers(img, t)
}

func (b *Broker) Sizes(replicas []*Replica) ([]int64, error) {
	return b.node().Sizes(convert(replicas, (*Replica).node))
}

func (b *Broker) Replicas() []*Replica {
	return convert(b.node().Replicas(), func(r *node.Replica) *Replica { return (*Replica)(r) })
}

func (b *Broker) Replica(id core.PartitionID) (*Replica, bool) {
	r, ok := b.node().Replica(id)
	return (*Replica)(r), ok
}

// Replica is one partition on one broker.
type Replica node.Replica

// Revision identifies what a replica had published at some instant.
type Revision = node.Revision

// Results of Replica.Tail that are not a checksum.
const NoTail, OtherTail = node.NoTail, node.OtherTail

func (r *Replica) node() *node.Replica                   { return (*node.Replica)(r) }
func (r *Replica) ID() core.PartitionID                  { return r.node().ID() }
func (r *Replica) Broker() core.ReplicaID                { return r.node().Broker() }
func (r *Replica) View() partition.View                  { return r.node().View() }
func (r *Replica) Gates() highwater.PublishGates         { return r.node().Gates() }
func (r *Replica) Floor() (highwater.PublishFloor, bool) { return r.node().Floor() }
func (r *Replica) NoteCopying()                          { r.node().NoteCopying() }
func (r *Replica) Wake()                                 { r.node().Wake() }
func (r *Replica) Revision() Revision                    { return r.node().Revision() }
func (r *Replica) UnchangedSince(rev *Revision) bool     { return r.node().UnchangedSince(rev) }
func (r *Replica) Tail(at core.Offset) (int64, error)    { return r.node().Tail(at) }
func (r *Replica) Tell(cmd partition.Command)            { r.node().Tell(cmd) }
func (r *Replica) Unpark(ref core.RequestID)             { r.node().Unpark(ref) }

// MayBeDeposed reports whether a leader of a multi-node site could have a successor that it does not know of.
func (r *Replica) MayBeDeposed() bool { return r.node().MayBeDeposed() }

// NoteMirrorStart records the log start that a SYNC mirror's fetch states for its copy.
func (r *Replica) NoteMirrorStart(key core.MirrorKey, start core.Offset) {
	r.node().NoteMirrorStart(key, start)
}

// MirrorStart is 0 until the mirror has fetched, and core.Unknown if its fetches state no log start.
func (r *Replica) MirrorStart(key core.MirrorKey) core.Offset { return r.node().MirrorStart(key) }

// LowWatermark is Cluster.LowWatermark for a leader in a multi-node site, and otherwise core.Unknown.
func (r *Replica) LowWatermark() core.Offset { return r.node().LowWatermark() }

func (r *Replica) Ask(build func(core.RequestID) partition.Command, reply func(any)) core.RequestID {
	return r.node().Ask(build, reply)
}

func (r *Replica) Read(from, below core.Offset, max int) ([]journal.StoredBatch, error) {
	return r.node().Read(from, below, max)
}

// ReadInto is Read, but batches from the disk may be put into memory from buffer. See journal.PackedReader.
func (r *Replica) ReadInto(from, below core.Offset, max int, buffer func(length int) []byte) ([]journal.StoredBatch, error) {
	return r.node().ReadInto(from, below, max, buffer)
}

// Prefetch does the disk read of a later ReadInto. take is nil, or returns nothing, if ReadInto has to be called after all.
func (r *Replica) Prefetch(from core.Offset, max int, buffer func(length int) []byte) (take func(below core.Offset) []journal.StoredBatch) {
	return r.node().Prefetch(from, max, buffer)
}

// ConsumerEnd is bound, the HW or LSO of view, without the batches right below it that only mirrors are given.
func (r *Replica) ConsumerEnd(view *partition.View, bound core.Offset) core.Offset {
	return r.node().ConsumerEnd(view, bound)
}

func (r *Replica) FindTimestamp(from core.Offset, ts int64) (journal.StoredBatch, bool, error) {
	return r.node().FindTimestamp(from, ts)
}

func convert[From, To any](list []From, f func(From) To) []To {
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = f(item)
	}
	return converted
}
