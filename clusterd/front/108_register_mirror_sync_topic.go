package front

import (
	"fmt"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// RegisterMirrorSyncTopic v0: a destination asks this source to gate acks on it. The same message travels
// over the bus, which is why the work is a function of the cluster alone.

func (f *Front) registerMirrorSyncTopic(r *messages.RegisterMirrorSyncTopicRequest, from Client, slot *Slot) {
	if why := f.actsFor(from, mirrorKey(r.ClusterId, r.MirrorName), deniedRegister); why != "" {
		slot.Reply(refusedRegister(r, perr.ClusterAuthorizationFailed, why))
		return
	}
	begin := func() {
		registerAs(f.cluster, f.sender(from), f.asker(from), r, func(resp *messages.RegisterMirrorSyncTopicResponse) { slot.Reply(resp) })
	}
	if registerNumbered(r) {
		begin()
		return
	}
	f.inTurn(slot, begin)
}

// Register asks the registration ledger once per topic and answers when all have been judged. reply runs
// on the ledger's goroutine, or on the caller's.
func Register(c *broker.Cluster, r *messages.RegisterMirrorSyncTopicRequest, reply func(*messages.RegisterMirrorSyncTopicResponse)) {
	registerAs(c, registration.Sender{}, access.Asker{}, r, reply)
}

func registerAs(c *broker.Cluster, sender registration.Sender, asker access.Asker, r *messages.RegisterMirrorSyncTopicRequest, reply func(*messages.RegisterMirrorSyncTopicResponse)) {
	resp := r.ResponseKind().(*messages.RegisterMirrorSyncTopicResponse)
	resp.ClusterId = string(c.ID())
	resp.Topics = make([]messages.RegisterMirrorSyncTopicResponseTopicResult, len(r.Topics))
	resp.ProducerIdPrefix = c.ProducerPrefix()
	if refuseSharedPrefix && r.ProducerIdPrefix >= 0 && r.ProducerIdPrefix == resp.ProducerIdPrefix {
		clash(r, resp)
		reply(resp)
		return
	}
	key := core.MirrorKey{Cluster: core.ClusterID(r.ClusterId), Mirror: core.MirrorName(r.MirrorName)}
	done := countdown(len(r.Topics), func() { reply(resp) })
	for i := range r.Topics {
		t, out := &r.Topics[i], &resp.Topics[i]
		*out = messages.NewRegisterMirrorSyncTopicResponseTopicResult()
		out.TopicName, out.TopicId = t.TopicName, t.TopicId
		// A registration can block a topic's producers and take the topic over.
		if topic, known := c.Newest().Topic(t.TopicId); known && !asker.May(access.Read, access.Topic, topic.Name) {
			out.ErrorCode = int16(perr.TopicAuthorizationFailed)
			out.ErrorMessage = text(denial(Client{Principal: asker.Principal}, access.Read, access.Topic, t.TopicName))
			done()
			continue
		}
		cmd := registration.RegisterTopic{
			Key: key, Topic: t.TopicId, Name: t.TopicName, Sender: sender,
			Generation: core.Generation(t.Generation), Echo: core.ReleaseNumber(t.EchoRelease),
			Recovery: t.RecoveryPromotion, Incarnation: t.DataIncarnation, MinISR: t.MinIsr, Partitions: t.Partitions, Unsynced: t.Unsynced, CanGate: c.CanGate(),
		}
		for _, id := range t.Path {
			cmd.Path = append(cmd.Path, core.ClusterID(id))
		}
		shell.Ask(c.ToRegistration(), cmd, func(e registration.RegisterAnswered, failed *shell.Failed) {
			defer done()
			if failed != nil {
				out.ErrorCode, out.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(failed.Text)
				return
			}
			out.ErrorCode, out.ErrorMessage = int16(e.Code), text(e.Text)
			out.RegistrationEpoch, out.ReleaseNumber, out.NewestGeneration = int64(e.Epoch), int64(e.Number), int64(e.Newest)
			out.Era = int64(e.Era)
			out.Held = e.Held
			for _, g := range e.Gates {
				at := messages.NewRegisterMirrorSyncTopicResponseGate()
				at.Partition, at.LeaderEpoch, at.GateStart = g.Partition, int32(g.LeaderEpoch), int64(g.Start)
				out.Gates = append(out.Gates, at)
			}
		})
	}
}

// refusedRegister refuses whoever is no broker of a destination.
func refusedRegister(r *messages.RegisterMirrorSyncTopicRequest, code perr.Code, why string) *messages.RegisterMirrorSyncTopicResponse {
	resp := r.ResponseKind().(*messages.RegisterMirrorSyncTopicResponse)
	for i := range r.Topics {
		out := messages.NewRegisterMirrorSyncTopicResponseTopicResult()
		out.TopicName, out.TopicId = r.Topics[i].TopicName, r.Topics[i].TopicId
		out.ErrorCode, out.ErrorMessage = int16(code), text(why)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// clash refuses a destination that draws producer ids from the same prefix: after a failover its own ids
// would be taken for those of producers it copied, and their first batches for duplicates (C13, M01).
func clash(r *messages.RegisterMirrorSyncTopicRequest, resp *messages.RegisterMirrorSyncTopicResponse) {
	for i := range r.Topics {
		out := &resp.Topics[i]
		*out = messages.NewRegisterMirrorSyncTopicResponseTopicResult()
		out.TopicName, out.TopicId = r.Topics[i].TopicName, r.Topics[i].TopicId
		out.ErrorCode = int16(perr.InvalidSyncRegistration)
		out.ErrorMessage = text(fmt.Sprintf("clusters %s and %s share producer id prefix %d, so one was copied from the other's disks: "+
			"recreate the destination with empty data directories",
			resp.ClusterId, r.ClusterId, r.ProducerIdPrefix))
	}
}
