package sim

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// superseded reports whether a node acts in a leader epoch that the controller has already ended.
func (r *replica) superseded(epoch core.LeaderEpoch) bool {
	home := r.broker.home
	p, _ := home.newest.Partition(r.id)
	return home.site.multiNode() && epoch < p.LeaderEpoch
}

// checkLeadership is called when a produce succeeds. A node that did not lead at any time during the request must refuse it.
func (o *oracle) checkLeadership(a *attempt, id core.PartitionID) {
	then, _ := a.image.Partition(id)
	now, known := a.home.newest.Partition(id)
	if a.home.site.multiNode() && a.acks != -1 && known && now.LeaderEpoch == then.LeaderEpoch && now.Leader != a.leader.id {
		o.world.found("I68", "%s acknowledged a batch of %s that was sent after node %d had become the leader", a.home.machine.name, id, now.Leader)
	}
}

// checkUngatedAck compares the claims with an ack that some destination did not gate, while "RPO 0" may still be shown.
func (o *oracle) checkUngatedAck(a *ackTruth) {
	w := o.world
	if w.options.PromiseRelease && a.site == 0 && a.acks == -1 && a.owed != siteBit(len(w.sites))-1 && w.now >= o.nextClaimCheck {
		o.nextClaimCheck = w.now + 20*ms
		o.claims()
	}
}

// watchLatestOffset keeps asking nodes of the source for the end of a partition, which must cover every earlier ack.
func (l *workload) watchLatestOffset(topic *image.Topic, id core.PartitionID) {
	w, t := l.world, l.world.oracle.truth(id)
	c := newClient(w.newHost(fmt.Sprint("latest/", id)), w.sites[0])
	request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: id.Index, CurrentLeaderEpoch: -1, Timestamp: -1}}}}}
	c.Go(func() {
		for ; !l.stopped && !c.target.gone; c.sleep(within(c.random, 50*ms, sec)) {
			leader, acked := c.believedLeader(id), core.Offset(0)
			if leader == nil || leader.shipped().Image().Names[topic.Name] != id.Topic {
				continue
			}
			for _, a := range slices.Backward(t.acks) {
				if a.site == 0 && a.acks == -1 {
					acked = a.last + 1
					break
				}
			}
			response, err := request.RequestWith(context.Background(), brokerClient{c, leader.id})
			if err != nil || t.gone&siteBit(0) != 0 {
				continue
			}
			if got := response.Topics[0].Partitions[0]; got.ErrorCode == 0 && core.Offset(got.Offset) < acked {
				w.found("I14", "%s gives %d as the end of %s, which was acknowledged up to %d", leader.home.machine.name, got.Offset, id, acked)
			}
		}
	})
}
