package front

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/registration"
	"lockstep/protocol/perr"
)

func TestMemberOfAnUnknownGroupJoinsAgainAtAMirroredSite(t *testing.T) {
	h := newHouse(t, 1)
	beat := func() perr.Code {
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Group, r.MemberID, r.MemberEpoch = "billing", "moved", 7
		return perr.Code(h.raw(1, r, 1).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
	}
	if code := beat(); code != perr.GroupIdNotFound {
		t.Errorf("without a mirror: %s", code.Name())
	}
	h.createMirror("dr", "bootstrap.servers", newHouseOf(t, "dc2", 1).addrs[0])
	if code := beat(); code != perr.UnknownMemberId {
		t.Errorf("with a mirror: %s", code.Name())
	}
}

func TestWitnessUpgradesWeakAcksByDefault(t *testing.T) {
	for _, test := range []struct {
		name      string
		witnessed core.MirrorName
		flags     core.MirrorName
		config    map[string]*string
		want      perr.Code
	}{
		{"no witness", "", "", nil, perr.None},
		{"the failover mirror", "m", "", nil, perr.NotEnoughReplicasAfterAppend},
		{"another mirror", "dr", "", nil, perr.None},
		{"the topic allows them", "m", "", map[string]*string{"lockstep.weak.acks": new("allow")}, perr.None},
		{"a rejoin has not restored the patterns yet", "", "m", nil, perr.NotEnoughReplicasAfterAppend},
		{"the flags name another mirror", "", "dr", nil, perr.None},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := newHouse(t, 1)
			h.stop()
			h.witnessFlags = test.flags
			h.start()
			id := core.TopicID(h.create("t", 1, 1, test.config).ID)
			h.produce("t", values("before", 1))
			m := &farMirror{h: h, data: [16]byte{1}}
			epoch := m.register("t", id, 0).RegistrationEpoch
			waitFor(t, "the gate", func() bool {
				evidence := m.fetch(1, id, epoch, 1, 1, 0).Evidence
				return evidence != nil && evidence.Gating
			})
			if test.witnessed != "" {
				h.witness(test.witnessed)
			}
			r := produceRequest("t", 1, oneRecord(plain, "weak"))
			r.TimeoutMillis = 100
			if got := perr.Code(h.raw(1, r, 9).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); got != test.want {
				t.Errorf("acks=1 without the mirror's floor: %s, want %s", got.Name(), test.want.Name())
			}
		})
	}
}

// witness records that a mirror of the far cluster has a witness.
func (h *house) witness(name core.MirrorName) {
	key := core.MirrorKey{Cluster: "dc2", Mirror: name}
	h.cluster.Registration(func(ref core.RequestID) registration.Command {
		return registration.RegisterPatterns{Ref: ref, Key: key, Session: 1}
	}, func(any) {})
	h.cluster.Registration(func(ref core.RequestID) registration.Command { return registration.BeginBeat{Ref: ref, Key: key} }, func(any) {})
	waitFor(h.t, "the record of the witness", func() bool { return h.cluster.Brokers()[0].Image().PatternsOf(key).Witnessed })
}
