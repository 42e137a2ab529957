package sim

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/batch"
)

// delayVerifiedBatch lets an abort marker overtake a batch that the coordinator has verified. The producer uses the
// protocol before KIP-890, in which an abort does not raise its epoch.
func (s script) delayVerifiedBatch() {
	ctx, w, c := context.Background(), s.world, newClient(s.host, s.east)
	coordinator, leader := brokerClient{c, s.east.proc.machine.node}, brokerClient{c, s.leader().node}
	var id *kmsg.InitProducerIDResponse
	s.until("a transaction", func() bool {
		var err error
		start := kmsg.InitProducerIDRequest{Version: 4, TransactionalID: new(transactionalID), TransactionTimeoutMillis: 10_000, ProducerID: -1, ProducerEpoch: -1}
		if id, err = start.RequestWith(ctx, coordinator); err != nil || id.ErrorCode != 0 {
			return false
		}
		add := kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: transactionalID, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.topics[0], Partitions: []int32{s.id.Index}}}}
		added, err := add.RequestWith(ctx, coordinator)
		return err == nil && added.Topics[0].Partitions[0].ErrorCode == 0
	})
	w.faults.holdsVerifiedBatch = func(deliver func()) {
		w.faults.holdsVerifiedBatch = nil
		s.Go(func() {
			abort := kmsg.EndTxnRequest{Version: 3, TransactionalID: transactionalID, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch}
			s.until("the abort", func() bool {
				ended, err := abort.RequestWith(ctx, coordinator)
				return err == nil && ended.ErrorCode == 0
			})
			deliver()
		})
	}
	header := batch.Batch{Attributes: transactional, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, LeaderEpoch: -1}
	request := produceRequest(s.id, -1, 10*sec, batch.Build(header, []batch.Record{{Timestamp: s.east.wall()}}))
	request.Version, request.TransactionID, request.Topics[0].Topic = 11, new(transactionalID), s.topics[0]
	if got, err := request.RequestWith(ctx, leader); err == nil && got.Topics[0].Partitions[0].ErrorCode == 0 {
		w.found("I66", "%s appended a batch after the abort marker of its transaction", s.id)
	}
	s.until("the batch to have been verified", func() bool { return w.faults.holdsVerifiedBatch == nil })
}

// deposeController holds up a controller's append until its successor has written over the same place in the log.
func (s script) deposeController() {
	old, log := s.east.proc.machine, s.logs[0]
	old.beforeEtcdWrite = func() { old.cutFromEtcd(forever) }
	s.Go(func() {
		_, _ = log.commitRequest(storyGroup, 1).RequestWith(context.Background(), brokerClient{newClient(s.host, s.east), old.node}) // cannot succeed
	})
	s.until("a new controller", func() bool { return s.east.proc.machine != old })
	log.commitAtEast(storyGroup, 2)
	for _, m := range old.peers() {
		m.kill()
	}
	s.east.reconnect()
	s.until("the old controller's return", func() bool { return s.east.proc.machine == old })
	if got := log.committedAt(s.east, storyGroup); got != 2 {
		s.world.found("I67", "the committed offset went back from 2 to %d", got)
	}
}

// restoreSource takes all disks and etcd back to a backup, so that the source uses epochs and offsets a second time.
func (s script) restoreSource() {
	w, log, c := s.world, s.logs[0], newClient(s.host, s.east)
	s.stopped = true
	s.until("the applications to stop", func() bool { return s.writing == 0 })
	s.east.kill()
	s.sleep(2 * w.options.NodeLease)
	backup, restoreEtcd := w.now, s.east.etcd.Store.Backup()
	s.east.boot()
	s.settle()
	for range 10 {
		log.writeOne(c)
	}
	s.east.kill()
	s.sleep(sec)
	restoreEtcd()
	s.east.shared.term = newTerm(0)
	for _, m := range s.east.machines {
		m.disks[0].rollBack(backup)
	}
	s.east.boot()
	s.until("a leader", func() bool { return s.east.serving() != nil && s.east.proc.leader(s.id) != nil })
	noticed := func() bool { return s.topicsIn(mirror.Diverged) != nil } // the mirror then withdraws its gate
	for range 30 {
		s.Go(func() {
			if log.writeOne(c) && !noticed() {
				w.found("I01", "the restored source acknowledged a record of %s on a floor that belongs to its lost history", log.name)
			}
		})
	}
	s.until("the mirror to notice", noticed)
	s.done = true
}
