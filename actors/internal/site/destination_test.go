package site_test

import (
	"io"
	"sync"
	"testing"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/journal/quarantine"
	"lockstep/protocol/batch"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

// mirrored returns node 3's leader of a mirrored topic with two records, and the command that cuts the second.
func (r *rig) mirrored() (leader *broker.Replica, cut partition.AdoptSource) {
	r.t.Helper()
	dr, id := r.nodes[1].ToMirror("dr"), core.PartitionID{Topic: core.TopicID{9}, Index: 2}
	call(r, dr, mirror.CreateMirror{Mirror: "dr", SourceCluster: "west", Config: map[string]string{"bootstrap.servers": "127.0.0.1:1"}})
	call(r, dr, mirror.StartTopics{Topics: []mirror.StartTopic{{Source: mirror.SourceTopic{ID: id.Topic, Name: "orders", Partitions: 3}}}})
	r.leader(id)
	call(r, r.nodes[1].ToController(), controller.RaiseEpoch{ID: id, Min: 50}) // above the epochs of the source
	leader = r.leader(id)
	session := r.nodes[3].Newest().Mirrors[id.Topic].Session
	adopt := partition.AdoptSource{Session: session, SourceEpoch: 5, EndEpoch: core.NoEpoch, LastUnclean: core.NoEpoch, Stated: true}
	call(r, leader, adopt)
	for offset := range int64(2) {
		b := batch.Build(batch.Batch{ProducerID: -1}, []batch.Record{{Value: []byte("v")}}).Stamped(offset, 5)
		if a := call(r, leader, partition.AppendMirrored{Session: session, SourceEpoch: 5, Batches: []batch.Batch{b}, SourceHW: core.Unknown}); a.Outcome != partition.MirrorOK {
			r.t.Fatalf("append: %+v", a)
		}
	}
	adopt.SourceEpoch, adopt.EndEpoch, adopt.EndOffset = 6, 5, 1
	return leader, adopt
}

func TestTruncationWithoutAControllerIsQuarantinedOnce(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	leader, cut := r.mirrored()
	r.disconnect()
	for range 2 {
		if a := call(r, leader, cut); a.Outcome != partition.MirrorUnsaved {
			t.Fatalf("without a controller: %+v", a)
		}
	}
	r.heal()
	eventually.True(r.t, "the log is cut", func() bool { return call(r, leader, cut).Outcome == partition.MirrorOK })
	if files, err := quarantine.List(r.nodes[3].Brokers()[0].Dir()); err != nil || len(files) != 1 {
		t.Errorf("%d files in quarantine, error %v; want 1", len(files), err)
	}
}

func TestDeposedLeaderDoesNotRewindGroups(t *testing.T) {
	saving, slowDisk := make(chan struct{}), make(chan struct{})
	finish := sync.OnceFunc(func() { close(slowDisk) })
	defer finish()
	r := newConfiguredRig(t, func(o *broker.Options) {
		o.Quarantine = func(string, quarantine.Note, func(io.Writer) error) (string, error) {
			close(saving)
			<-slowDisk
			return "", nil
		}
	})
	leader, cut := r.mirrored()
	id, old, groups := leader.ID(), r.nodes[3], r.nodes[1].ToGroups(group.Shard("billing"))
	ended := failure(leader, cut)
	<-saving
	old.Brokers()[0].HoldImage(true) // so that the reply follows the request to the controller
	r.depose()
	call(r, groups, group.OffsetCommit{Group: "billing", Generation: -1, Offsets: []group.OffsetToCommit{{Topic: "orders", Partition: id.Index, Offset: 2}}})
	testenv.Must(r.t, old.inbound.Heal())
	eventually.True(r.t, "the old leader has a session", func() bool { return old.Barrier(r.ctx()) == nil })
	finish()
	<-ended
	if offsets := call(r, groups, group.ExportOffsets{}).Groups[0].Offsets; offsets[0].Offset != 2 {
		t.Errorf("the group was moved to %+v", offsets)
	}
}

func TestFailoverNeedsNoRetry(t *testing.T) {
	r := newConfiguredRig(t, stopClock)
	leader, _ := r.mirrored()
	topic := leader.ID().Topic
	eventually.True(r.t, "the controller knows all leaders", func() bool {
		return !r.nodes[1].LocalTopic(mirror.SourceTopic{ID: topic, Name: "orders"}).Offline
	})
	call(r, r.nodes[1].ToMirror("dr"), mirror.StopTopics{Topics: []core.TopicID{topic}, Verb: mirror.VerbFailover})
	eventually.True(r.t, "the topic is writable", func() bool { return r.nodes[1].Newest().Mirrors[topic].State == image.MirrorStopped })
}
