package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
)

// Env is Options.Env.
func (c *Cluster) Env() shell.Env { return c.system.Env }

// ToController addresses the controller. Limits, fresh ids and log ends are filled in.
func (c *Cluster) ToController() shell.Target[controller.Command] {
	return shell.Route[controller.Command]{System: c.system, Send: func(ref core.RequestID, cmd controller.Command, reply func(any)) {
		switch r := cmd.(type) {
		case controller.CreateTopic:
			c.CreateTopic(r, reply)
		case controller.CreatePartitions:
			c.CreatePartitions(r, reply)
		case controller.AlterTopic:
			c.AlterTopic(r, reply)
		case controller.AlterBroker:
			c.AlterBroker(r, reply)
		case controller.AcceptLoss:
			c.AcceptLoss(r.ID, reply)
		case controller.ElectPreferred:
			c.ElectPreferred(r.ID, reply)
		case controller.AllocateProducerIDs:
			c.AllocateProducerIDs(r, reply)
		default:
			c.controller.AskAs(ref, cmd, reply)
		}
	}}
}

// ToRegistration addresses the registrations of this source cluster.
func (c *Cluster) ToRegistration() shell.Target[registration.Command] {
	return shell.Route[registration.Command]{System: c.system, Send: func(ref core.RequestID, cmd registration.Command, reply func(any)) {
		c.registration.AskAs(ref, c.withSource(cmd), reply)
	}}
}

// ToMirror addresses one mirror. A mirror.CreateMirror blocks while the mirrors are counted against their limit.
func (c *Cluster) ToMirror(name core.MirrorName) shell.Target[mirror.Command] {
	return shell.Route[mirror.Command]{System: c.system, Send: func(ref core.RequestID, cmd mirror.Command, reply func(any)) {
		if create, ok := cmd.(mirror.CreateMirror); ok {
			c.CreateMirror(name, func(ref core.RequestID) mirror.Command { return create.Request(ref, nil) }, reply)
		} else if m := c.mirror(name, cmd); m != nil {
			m.AskAs(ref, c.withLocal(cmd), reply)
		} else {
			c.answerUnknown(name, c.withLocal(cmd), reply)
		}
	}}
}

// ToGroups addresses a shard of the group coordinator; see group.Shard.
func (c *Cluster) ToGroups(shard int32) shell.Target[group.Command] { return c.groups[shard] }

// ToTransactions addresses a shard of the transaction coordinator; see transaction.Shard.
func (c *Cluster) ToTransactions(shard int32) shell.Target[transaction.Command] {
	return c.transactions[shard]
}
