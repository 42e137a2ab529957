package front

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

func TestStreamConfirmsOnlyUnchangedPartitions(t *testing.T) {
	for _, change := range []string{"election", "release", "record", "gate"} {
		t.Run(change, func(t *testing.T) {
			h := newHouse(t, 3)
			id := core.TopicID{1}
			create := controller.CreateTopic{ID: id, Name: "t", Partitions: -1, Replication: -1, Assignment: map[int32][]core.ReplicaID{0: {1}, 1: {1}}}
			if created, err := shell.Call(patient(t), shell.Env{}, h.cluster.ToController(), create); err != nil || created.Code != 0 {
				t.Fatal(created.Text, err)
			}
			idle, m, c := core.PartitionID{Topic: id}, &farMirror{h: h, data: [16]byte{1}}, h.openStream()
			epoch := m.register("t", id, 0).RegistrationEpoch
			for index := range int32(2) {
				waitFor(t, "the leader and its gate", func() bool {
					e, _ := h.cluster.Evidence(core.PartitionID{Topic: id, Index: index})
					leader, led := h.cluster.Leader(core.PartitionID{Topic: id, Index: index})
					return led && leader.View().IsLeader && len(e.Gates) == 1
				})
				r := m.request(id, epoch, 0, 0, 0)
				r.Topics[0].Partitions[0].Partition, r.MirrorReplicaInfo.Floors.Topics[0].Partitions[0].Partition = index, index
				c.subscribe(r, int64(index+1), 1<<20)
				c.expect(int64(index+1), -1)
			}
			refresh := func(subscription int64, others ...int64) []int64 {
				c.poll(messages.FetchRequestStreamUpdate{Subscription: subscription, Limit: 1 << 20, Refresh: true, Idle: others})
				entries := c.read().Responses[0].Partitions
				return entries[len(entries)-1].Unchanged
			}
			waitFor(t, "the idle partition to be confirmed", func() bool {
				refresh(1)
				return slices.Equal(refresh(2, 1, 99), []int64{1})
			})

			// The broker's image lags and the stream has no credit, so nothing else tells the mirror of the change.
			c.settings.SyncLimit = 0
			refresh(2)
			leader, _ := h.cluster.Leader(idle)
			h.cluster.Brokers()[0].HoldImage(true)
			defer h.cluster.Brokers()[0].HoldImage(false)
			switch change {
			case "election":
				if _, err := shell.Call(patient(t), shell.Env{}, h.cluster.ToController(), controller.RaiseEpoch{ID: idle, Bump: true}); err != nil {
					t.Fatal(err)
				}
			case "release":
				m.release("t", id)
			case "record":
				h.raw(1, produceRequest("t", 1, oneRecord(plain, "new")), 9)
				waitFor(t, "the record", func() bool { return leader.View().LEO == 1 })
			case "gate":
				g := leader.Gates().Gates[0]
				h.cluster.ReportFloor(idle, highwater.ReportFloor{Key: g.Key, Epoch: g.Epoch, Incarnation: m.data,
					SourceIncarnation: h.cluster.Newest().Incarnation, ISRSize: 1, MinISR: 1, DestEpoch: 2, DiskFull: true})
				waitFor(t, "the full disk", func() bool { return leader.Gates().Gates[0].DiskFull })
				refresh(1) // a refusing gate is not confirmed even after it was listed
			}
			if got := refresh(2, 1); len(got) > 0 {
				t.Fatalf("subscriptions %v are still confirmed", got)
			}
		})
	}
}
