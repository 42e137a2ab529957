package broker

import (
	"slices"
	"time"

	"lockstep/actors/core/controller"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/throttle"
)

// The settings of Kafka's replication throttle. A rate is one broker's, in bytes per second; which replicas it counts for,
// their topics say.
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// throttleLook is how soon who is throttled looks again at the rate: it may have been raised.
const throttleLook = int64(200 * time.Millisecond)

// charged is one throttle that a reading follower is under.
type charged struct {
	*throttle.Bucket
	rate int64
}

// throttlesOf are those of a follower that reads from its leader. One that is in sync is under none, as in Kafka: acks wait
// for it.
func (r *Replica) throttlesOf(leader *Replica) (all []charged) {
	img := r.broker.Image()
	t, known := img.Topic(r.id.Topic)
	p, exists := img.Partition(r.id)
	if !known || !exists || slices.Contains(p.ISR, r.broker.id) {
		return nil
	}
	for _, side := range []struct {
		of             *Broker
		throttle       *throttle.Bucket
		rate, replicas string
	}{
		{leader.broker, &leader.broker.giving, leaderRate, leaderReplicas},
		{r.broker, &r.broker.taking, followerRate, followerReplicas},
	} {
		list, named := t.Config[side.replicas]
		if !named || !controller.NamesReplica(list, r.id.Index, side.of.id) {
			continue
		}
		all = append(all, charged{side.throttle, side.of.Layers(img, nil).Number(side.rate)})
	}
	return all
}

// admitted is how many bytes a follower may be given now; 0: it has to come again.
func (r *Replica) admitted(under []charged) int {
	room := int64(catchUpBytes)
	for _, c := range under {
		room = min(room, max(c.Available(c.rate, r.broker.cluster.Now().Mono), 0))
	}
	return int(room)
}

// later asks a throttled question again. Questions that come meanwhile are the same one, or newer.
func (r *Replica) later(e partition.ReadLeaderLog) {
	if r.throttled.Swap(&e) != nil {
		return
	}
	c := r.broker.cluster
	c.system.Clock.Wake(c.Now().Mono+throttleLook, func() {
		r.broker.io.Post(func() {
			if newest := r.throttled.Swap(nil); newest != nil {
				r.catchUp(*newest)
			}
		})
	})
}
