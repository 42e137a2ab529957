package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/protocol/batch"
)

func TestEvidenceNeedsTheNewestEpochAndARegistration(t *testing.T) {
	var id core.PartitionID
	img := image.Apply(image.Empty(), image.TopicChanged{Topic: image.Topic{Partitions: []image.Partition{{Leader: 1, LeaderEpoch: 4}}}})
	for epoch, want := range map[core.LeaderEpoch]bool{3: false, 4: true} {
		released := highwater.PublishGates{Epoch: epoch, Gates: []highwater.GateState{{Epoch: 1}}}
		if gates, ok := Vouched(img, registration.Ledger{}, id, 1, released); ok != want || len(gates) > 0 {
			t.Errorf("epoch %d: got %v, %v; want no gates, %v", epoch, gates, ok, want)
		}
	}
}

func TestNewLeadersInheritOnlyWhatTheirLogHolds(t *testing.T) {
	for mode, want := range map[highwater.Mode]core.Offset{highwater.Leading: 8, highwater.Mirroring: 2} {
		if hw, void := Inherit(highwater.LeaderStarted{Mode: mode, HW: 2, LEO: 8}, 10); hw != want || void != 8 {
			t.Errorf("mode %v: got %d, %d; want %d, 8", mode, hw, void, want)
		}
	}
}

func TestReplicasDoNotResumeAForgottenPast(t *testing.T) {
	if got := EpochAfterRestart(4); got != 5 {
		t.Errorf("the restarted leader of epoch 4 may lead in %d", got)
	}
	if MayCreate(image.Empty(), core.PartitionID{}, 1) {
		t.Error("a deleted partition may be created")
	}
}

func TestViewsIncludeAcksOfTheirEpoch(t *testing.T) {
	for acked, want := range map[Acked]core.Offset{{3, 7}: 5, {4, 7}: 7, {4, 20}: 9} {
		v := partition.View{IsLeader: true, Role: partition.Writable, Epoch: 4, Coming: 5, LEO: 9}
		if acked.AddTo(&v); v.Coming != want {
			t.Errorf("%+v: got %d, want %d", acked, v.Coming, want)
		}
	}
}

func TestTombstonesWaitForTheSameLog(t *testing.T) {
	leader := &partition.ReportDurable{Epoch: 2, Term: 1, LEO: 9}
	for _, replica := range []*partition.ReportDurable{leader, nil, {Epoch: 2, Term: 1, LEO: 8}, {Epoch: 1, Term: 1, LEO: 9}, {Epoch: 2, LEO: 9}} {
		if got := HasTombstones(replica, leader, 9); got != (replica == leader) {
			t.Errorf("%+v: got %v", replica, got)
		}
	}
}

func TestCompactedBatchesAreNotCompared(t *testing.T) {
	if !Comparable(batch.Batch{Records: 2, LastOffsetDelta: 1}) || Comparable(batch.Batch{Records: 1, LastOffsetDelta: 1}) {
		t.Error("only the batch that has all its records is comparable")
	}
}

// M04: what a registered mirror has yet to get stays, whether it is armed or was never heard.
func TestRetentionWaitsForRegisteredMirrors(t *testing.T) {
	view := partition.View{IsLeader: true, Epoch: 5, HW: 100}
	one := []image.Gate{{}}
	gates := func(epoch core.LeaderEpoch, floors ...core.Offset) highwater.PublishGates {
		g := highwater.PublishGates{Epoch: epoch}
		for _, f := range floors {
			g.Gates = append(g.Gates, highwater.GateState{Floor: f})
		}
		return g
	}
	for name, c := range map[string]struct {
		gates      highwater.PublishGates
		registered []image.Gate
		want       core.Offset
	}{
		"nobody is registered":                      {gates(5), nil, 100},
		"a mirror that is behind":                   {gates(5, 70), one, 70},
		"a mirror that is ahead":                    {gates(5, 120), one, 100},
		"the slowest of two":                        {gates(5, 90, 60), append(one, one...), 60},
		"a mirror that was not heard":               {gates(5, core.Unknown), one, core.Unknown},
		"a registration that is not applied yet":    {gates(5), one, core.Unknown},
		"gates of the leader before":                {gates(4, 90), one, core.Unknown},
		"a registration that the image has not yet": {gates(5, 70), nil, 70},
	} {
		if got := RetentionLimit(c.gates, c.registered, view); got != c.want || CompactionLimit(c.gates, c.registered, view) != got {
			t.Errorf("%s: up to %d, want %d", name, got, c.want)
		}
	}
}

func TestCopyIsNotCompactedBeforeItHasBeenCompared(t *testing.T) {
	for compared, want := range map[bool]core.Offset{false: core.Unknown, true: 100} {
		view := partition.View{IsLeader: true, Role: partition.Mirroring, Mirroring: compared, HW: 100}
		if got := CompactionLimit(highwater.PublishGates{}, nil, view); got != want {
			t.Errorf("compared %v: up to %d, want %d", compared, got, want)
		}
	}
}

func TestMirrorLearnsOfADeletionThatACrashInterrupted(t *testing.T) {
	kept, deleted := core.TopicID{1}, core.TopicID{2}
	img := image.ApplyAll(image.Empty(), []image.Fact{image.TopicChanged{Topic: image.Topic{ID: kept, Name: "kept"}}})
	got := MissedDeletions(img, mirror.Description{Topics: []mirror.TopicDescription{
		{Topic: kept, Name: "kept", Phase: mirror.Stopped, Created: true},
		{Topic: deleted, Name: "deleted", Phase: mirror.Stopped, Created: true},
		{Topic: core.TopicID{3}, Name: "still to be created", Phase: mirror.Stopped},
	}})
	if len(got) != 1 || got[0] != (mirror.LocalTopicDeleted{Topic: deleted, Name: "deleted"}) {
		t.Errorf("got %v", got)
	}
}
