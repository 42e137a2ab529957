package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
)

func TestOnlyIdleLeadersPostponeATakeover(t *testing.T) {
	type leader struct {
		view      partition.View
		partition image.Partition
		mirror    image.MirrorTopic
		gates     []image.Gate
	}
	id := core.PartitionID{Topic: core.TopicID{7}}
	mayPostpone := func(change func(*leader)) bool {
		l := leader{
			view: partition.View{IsLeader: true, Leader: 1, Epoch: 15, Role: partition.Mirroring, Mirroring: true, HW: 9, LEO: 9, Epochs: []partition.EpochStart{{Epoch: 5}}},
			partition: image.Partition{Replicas: []core.ReplicaID{1, 2, 3}, ISR: []core.ReplicaID{1, 2}, Leader: 1, LeaderEpoch: 1024, TakeoverEpoch: 1024,
				LastUnclean: core.NoEpoch},
			mirror: image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Session: 1},
		}
		change(&l)
		img := image.ApplyAll(image.Empty(), []image.Fact{
			image.BrokerChanged{Broker: image.Broker{ID: 2, Live: true}},
			image.MirrorTopicChanged{ID: id.Topic, Topic: l.mirror},
			image.RegistrationsChanged{ID: id.Topic, Registrations: image.Registrations{Gates: l.gates}},
		})
		return LeaderMayPostpone(img, id, l.partition, &l.view, 1)
	}
	if !mayPostpone(func(*leader) {}) {
		t.Error("an idle leader does not postpone")
	}
	for name, change := range map[string]func(*leader){
		"an uncommitted tail":          func(l *leader) { l.view.LEO++ },
		"an open transaction":          func(l *leader) { l.view.Txns.Open = []partition.OpenTxn{{ProducerID: 1}} },
		"a log that is copied again":   func(l *leader) { l.view.Recopying = true },
		"an unclean election":          func(l *leader) { l.partition.LastUnclean = 15 },
		"no adopted source epoch":      func(l *leader) { l.view.Mirroring = false },
		"a gate":                       func(l *leader) { l.gates = []image.Gate{{}} },
		"a later election":             func(l *leader) { l.partition.LeaderEpoch++ },
		"a handover":                   func(l *leader) { l.partition.Yield = true },
		"a live replica that is away":  func(l *leader) { l.partition.ISR = []core.ReplicaID{1} },
		"a mirror that started again":  func(l *leader) { l.mirror.State, l.mirror.Session = image.MirrorMirroring, 2 },
		"a site without takeover data": func(l *leader) { l.partition.TakeoverEpoch = 0 },
	} {
		if mayPostpone(change) {
			t.Errorf("a leader with %s postpones", name)
		}
	}
}

func TestFollowerOfAnOfflinePartitionDoesNotPostponeATakeover(t *testing.T) {
	for leader, postpones := range map[core.ReplicaID]bool{1: true, core.NoReplica: false} {
		p := image.Partition{ISR: []core.ReplicaID{1, 2}, Leader: leader, LeaderEpoch: 1024, TakeoverEpoch: 1024}
		if got := FollowerMayPostpone(2, p, &partition.View{Leader: leader}); got != postpones {
			t.Errorf("with leader %d: %v", leader, got)
		}
	}
}

func TestTakeoverFindsARestoredTail(t *testing.T) {
	rejoin := partition.Rejoin{Session: 7, Epoch: 5, End: 9}
	restored := partition.View{LEO: 22, Epochs: []partition.EpochStart{{Epoch: 5}, {Epoch: 1024, Start: 9}}}
	rejoined := restored
	rejoined.Rejoined.Session = 7
	for name, c := range map[string]struct {
		rejoin  partition.Rejoin
		view    partition.View
		unclean core.LeaderEpoch
		from    core.Offset
		found   bool
	}{
		"a log from before the rejoin":      {rejoin, restored, 1030, 9, true},
		"no record of where the logs part":  {partition.Rejoin{Session: 7, End: core.Unknown}, restored, 1030, 0, true},
		"a log from after the rejoin":       {rejoin, rejoined, 1030, 0, false},
		"a rejoin that has not cut the log": {rejoin, restored, core.NoEpoch, 0, false},
		"a copy that was never writable":    {partition.Rejoin{}, restored, 1030, 0, false},
	} {
		if from, found := RestoredTail(c.rejoin, image.Partition{LastUnclean: c.unclean}, &c.view); from != c.from || found != c.found {
			t.Errorf("%s: from %d, found %t", name, from, found)
		}
	}
}

func TestLeadersHaveCheckedLogs(t *testing.T) { // R12
	for name, c := range map[string]struct {
		leader core.ReplicaID
		view   *partition.View
		want   bool
	}{
		"a running leader":       {1, &partition.View{IsLeader: true, Epoch: 3}, true},
		"an offline partition":   {core.NoReplica, nil, true},
		"no report":              {1, nil, false},
		"a restarted leader":     {1, &partition.View{Epoch: 3}, false},
		"an earlier epoch":       {1, &partition.View{IsLeader: true, Epoch: 2}, false},
		"offsets beyond the end": {1, &partition.View{IsLeader: true, Epoch: 3, Lowering: true}, false},
	} {
		topic := &image.Topic{ID: core.TopicID{7}, Partitions: []image.Partition{{Leader: c.leader, LeaderEpoch: 3}}}
		img := image.Empty()
		img.Topics = map[core.TopicID]*image.Topic{topic.ID: topic}
		if got := LeadersHaveCheckedLogs(img, func(core.PartitionID) *partition.View { return c.view }); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
