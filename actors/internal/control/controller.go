package control

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

const handOverRetry = 100 * time.Millisecond

func (c *Plane) spawnController(replayed chan<- []image.Fact) {
	c.controller = spawn(c, shell.Spec[controller.State, controller.Command, controller.Event, controller.Effect]{
		ID: "controller", Machine: controller.Machine(), Level: slog.LevelDebug,
		Timer:   func(controller.Effect) (int64, bool) { return 0, false },
		Perform: c.performController,
		Compact: controller.MergePublications,
		Observe: func(ev controller.Event) {
			c.logAdministration(ev)
			c.MetadataSync().ControllerEvent(ev)
		},
		Started: func(s *controller.State, again bool) {
			if again {
				c.recoverController(s)
			} else {
				replayed <- s.Facts()
			}
		},
	})
}

// recoverController repeats the effects that a panic may have lost. Facts are whole values, so duplicates do no harm.
func (c *Plane) recoverController(s *controller.State) {
	facts := s.Facts()
	current := image.ApplyAll(image.Empty(), facts)
	for id := range shell.Entries(c.Env(), c.Newest().Topics) {
		if current.Topics[id] == nil {
			facts = append(facts, image.TopicGone{ID: id})
		}
	}
	c.performController(controller.Publish{Facts: facts})
	for _, h := range s.HandOvers() {
		c.handOver(h)
	}
}

func (c *Plane) performController(f controller.Effect) {
	switch e := f.(type) {
	case controller.Publish:
		before := c.Newest()
		c.config.Stats.Published(before, e)
		Server{c}.Publish(e.Facts)
		c.logAvailability(before, e.Facts)
		c.MetadataSync().Published(e.Facts)
		if _, first := e.Facts[0].(image.ClusterNamed); first {
			shell.Signal(c.elected)
		}
	case controller.ISRRefused:
		c.tellHighWatermark(e.Leader, e.ID, highwater.ISRRefused{PartitionEpoch: e.PartitionEpoch})
	case controller.DropReplica:
		if n, ok := c.hosts.Host(e.Replica); ok {
			n.Drop(e.ID)
		}
	case controller.HandOver:
		c.handOver(e)
	case controller.ReassignmentsAnswered, controller.CreatedTopic, controller.Done, controller.EpochRaised, controller.EpochsRaised, controller.FeaturesAnswered, controller.QuotasAnswered, controller.ProducerIDs,
		controller.ACLsCreated, controller.ACLsDeleted, controller.CredentialsAnswered, controller.PoliciesMirrored, controller.PoliciesExported, controller.CheckpointsLoaded,
		controller.DeletionsConfirmed:
		panic(fmt.Sprintf("control: %T is routed by the shell", f))
	default:
		panic(fmt.Sprintf("control: unknown controller effect %T", f))
	}
}

// handOver ends a reassignment. A departing leader is closed first, so that the election compares logs that no longer grow.
func (c *Plane) handOver(e controller.HandOver) {
	if e.Leader == core.NoReplica {
		c.finishReassignment(e)
	} else if n, ok := c.nodes.Node(e.Leader); ok {
		n.Suspend(e.ID, func() { c.finishReassignment(e) })
	}
}

// finishReassignment retries until the controller responds, because the partition may have no running leader.
func (c *Plane) finishReassignment(e controller.HandOver) {
	shell.Ask(c.controller, controller.FinishReassignment{ID: e.ID, Closed: e.Leader, Logs: c.logEnds(e.ID)}, func(_ controller.Done, failed *shell.Failed) {
		if failed != nil && !c.ended() {
			c.system.After(handOverRetry, func() { c.finishReassignment(e) })
		} else if n, ok := c.nodes.Node(e.Leader); ok {
			n.Resume(e.ID)
		}
	})
}

// ProposeISR implements seam.Control.
func (c Server) ProposeISR(change controller.ChangeISR) { c.controller.Tell(change) }

// ToController addresses the controller. Limits, random values and log ends are filled in.
func (c *Plane) ToController() shell.Target[controller.Command] {
	return shell.Route[controller.Command]{System: c.system, Send: Server{c}.AskController}
}

// AskController implements seam.Control.
func (c Server) AskController(ref core.RequestID, cmd controller.Command, reply func(any)) {
	switch r := cmd.(type) {
	case controller.CreateTopic:
		r.Limits, r.Fresh = c.topicLimits(), cmp.Or(r.Fresh, c.Env().RandomID())
		cmd = r
	case controller.CreatePartitions:
		r.Limits = c.topicLimits()
		cmd = r
	case controller.DeleteTopic:
		reply = c.deletions.track(r.ID, reply)
	case controller.AcceptLoss:
		r.Logs = c.logEnds(r.ID)
		cmd = r
	case controller.ElectPreferred:
		r.Logs = c.logEnds(r.ID)
		cmd = r
	case controller.StopBroker:
		r.Logs = slices.DeleteFunc(c.logEnds(), func(l controller.ReplicaLog) bool { return l.Replica == r.Broker })
		cmd = r
	case controller.AlterTopic:
		reply = c.afterUncleanElections(r.Set, r.DryRun, reply)
	case controller.AlterBroker:
		reply = c.afterUncleanElections(r.Set, r.DryRun, reply)
	case controller.RaiseEpoch:
		if !r.Bump {
			c.epochs.raise(c.controller, controller.MinEpoch{ID: r.ID, Min: r.Min}, shell.Untyped[controller.EpochRaised](reply))
			return
		}
	case controller.AllocateProducerIDs:
		c.allocateProducerIDs(r, shell.Untyped[controller.ProducerIDs](reply))
		return
	default:
	}
	c.controller.AskAs(ref, cmd, reply)
}

// afterUncleanElections delays the reply to a change that enables unclean elections until they have been held.
func (c *Plane) afterUncleanElections(set map[string]string, dryRun bool, reply func(any)) func(any) {
	if dryRun || !controller.AllowsUnclean(set) {
		return reply
	}
	return func(answer any) {
		if done, ok := answer.(controller.Done); !ok || done.Code != perr.None {
			reply(answer)
			return
		}
		var elect controller.ElectUnclean
		for _, t := range shell.Entries(c.Env(), c.Newest().Topics) {
			for i, p := range t.Partitions {
				if p.Leader == core.NoReplica {
					elect.Logs = append(elect.Logs, c.logEnds(core.PartitionID{Topic: t.ID, Index: int32(i)})...)
				}
			}
		}
		// If this fails, the setting still applies when the next broker starts or stops.
		shell.Ask(c.controller, elect, func(controller.Done, *shell.Failed) { reply(answer) })
	}
}

// allocateProducerIDs skips ids that are already in a log, which happens after the control log was restored (C13).
func (c *Plane) allocateProducerIDs(cmd controller.AllocateProducerIDs, reply func(controller.ProducerIDs, *shell.Failed)) {
	cmd.Prefix = int32(c.Env().Uint64() >> 33)
	shell.Ask(c.controller, cmd, func(block controller.ProducerIDs, failed *shell.Failed) {
		if failed == nil {
			prefix := int32(block.First >> 32)
			c.mu.RLock()
			cmd.Above = c.producerIDs[prefix]
			c.mu.RUnlock()
			if cmd.Above >= block.First {
				c.allocateProducerIDs(cmd, reply)
				return
			}
			c.share(nil, func(s *Shared) { s.ProducerPrefix = prefix })
		}
		reply(block, failed)
	})
}

// SawProducerIDs implements seam.Control.
func (c Server) SawProducerIDs(highest map[int32]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for prefix, id := range highest {
		c.producerIDs[prefix] = max(c.producerIDs[prefix], id)
	}
}

// ProducerPrefix is the upper half of the producer ids that this cluster hands out now, or -1 until the first block is allocated.
func (c *View) ProducerPrefix() int32 { return c.shared.Load().ProducerPrefix }
