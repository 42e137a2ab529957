package node

import (
	"cmp"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
)

// postponement lets an idle partition sit out the stop of its mirror (C9). Its leader answers the steps from its last
// view, and its actors hear nothing until wake. That must be called for every command whose outcome depends on the
// role, and for every effect of the actors.
type postponement struct {
	// idle is the leader's last view as a mirror, or nil if its actors have their role. It changes under roleMu.
	idle    atomic.Pointer[partition.View]
	copying atomic.Int32 // commands in flight that can change a mirrored log

	// These need roleMu.
	fenced   core.MirrorSession // the fence that the partition actor has yet to get, or 0
	calledIn core.LeaderEpoch   // as a follower: the newest epoch in which the leader has asked it to join
}

// postpone reports whether this leader's role in img can wait, and then shows the view of that role. It needs roleMu.
func (r *Replica) postpone(img *image.Image, p image.Partition) bool {
	state, shown := &r.postponed, r.view.Load()
	idle := cmp.Or(state.idle.Load(), shown)
	if !shown.IsLeader || !r.mayLead(idle.Epoch) || !orders.LeaderMayPostpone(img, r.id, p, idle, state.fenced) {
		return false
	}
	if state.idle.Load() == nil {
		// Fetchers and the actor write before they look at idle, so either that is seen here or they wake the replica.
		state.idle.Store(idle)
		if idle.Epoch != p.LeaderEpoch || state.copying.Load() > 0 && postponeAfterCopying || r.view.Load() != idle {
			state.idle.Store(nil)
			return false
		}
	}
	if lead := orders.Lead(img, r.id, p); lead.Epoch != shown.Epoch || lead.Role != shown.Role || lead.Fence.Number != shown.Fence {
		r.floor.Store(nil)
		r.storeView(orders.PostponedView(*idle, lead))
	}
	return true
}

// wake gives the actors the role that was postponed, if there is one.
func (r *Replica) wake() {
	if r.postponed.idle.Load() != nil {
		r.roleMu.Lock()
		defer r.roleMu.Unlock()
		if r.postponed.idle.Load() != nil {
			r.node.snapshots.wakes.Add(1)
			r.sendRole(r.node.Image(), false)
		}
	}
}

// Wake lets an idle leader take up a postponed role. Until it has, it can give a mirror no evidence.
func (r *Replica) Wake() { r.wake() }

// endPostponing follows the role, so that the fence does not publish the older one. It needs roleMu.
func (r *Replica) endPostponing() {
	state := &r.postponed
	if state.fenced != 0 && journalPostponedFence {
		r.partition.Tell(partition.FenceMirror{Session: state.fenced})
	}
	state.fenced = 0
	state.idle.Store(nil)
}

// answerIdle returns the reply of an idle leader to a step of a stop, or nil if its actor must decide.
func (r *Replica) answerIdle(cmd partition.Command) partition.Effect {
	r.roleMu.Lock()
	defer r.roleMu.Unlock()
	state, img := &r.postponed, r.node.Image()
	p, known := img.Partition(r.id)
	if !known || r.closed || !r.node.mode.ownsRoles(img) {
		return nil
	}
	switch c := cmd.(type) {
	case partition.FenceMirror:
		if c.LogStart > r.view.Load().LogStart {
			return nil
		}
		before := state.fenced
		state.fenced = max(before, c.Session)
		if r.postpone(img, p) {
			idle := state.idle.Load()
			return partition.MirrorFenced{Ref: c.Ref, LME: partition.NewestEpoch(idle.Epochs), LEO: idle.LEO, OK: true}
		}
		state.fenced = before
	case partition.WritePidReset:
		if r.postpone(img, p) {
			return partition.PidResetWritten{Ref: c.Ref, OK: r.view.Load().Role != partition.Mirroring && p.TakeoverEpoch >= c.MinEpoch}
		}
	default:
	}
	return nil
}

// countCopying returns a reply function that ends the count, by which time the view shows what the command changed.
func (r *Replica) countCopying(reply func(any)) func(any) {
	r.postponed.copying.Add(1)
	return func(answer any) {
		r.postponed.copying.Add(-1)
		reply(answer)
	}
}

// callFollowers asks followers that may have postponed a takeover to join its epoch. It must not hold roleMu, because a
// follower in this process takes its own.
func (r *Replica) callFollowers(followers ...core.ReplicaID) {
	p, _ := r.node.Image().Partition(r.id)
	for _, id := range followers {
		if id != p.Leader && p.Leader == r.node.id && orders.InTakeoverEpoch(p) && leaderCallsFollowers {
			r.send(id, seam.Message{Command: partition.Follow{Epoch: p.LeaderEpoch, Leader: p.Leader}})
		}
	}
}

// called takes the leader's call. The role itself still comes from this broker's image.
func (r *Replica) called(epoch core.LeaderEpoch) {
	r.roleMu.Lock()
	defer r.roleMu.Unlock()
	r.postponed.calledIn = max(r.postponed.calledIn, epoch)
	r.sendRole(r.node.Image(), false)
}
