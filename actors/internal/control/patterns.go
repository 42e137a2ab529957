package control

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
)

// withTopics completes a pattern registration from the newest image. Two kinds of matching topics are open without
// being registered: copies that a mirror of this cluster made, and topics that ACLs hide from the reader. They are
// exempted, so that deleting that mirror or granting the ACL does not close a topic that is in use.
func (c *Plane) withTopics(r registration.RegisterPatterns) registration.RegisterPatterns {
	img := c.Newest()
	r.CanGate = c.CanGate()
	registered := img.PatternsOf(r.Key)
	for id, t := range shell.Entries(c.Env(), img.Topics) {
		r.Topics = append(r.Topics, registration.NamedTopic{ID: id, Name: t.Name})
		if !registered.Closes(id, t.Name) {
			continue
		}
		if _, copied := img.Mirrors[id]; copied || !img.MayMirror(r.Reader, t.Name) && c.hasRecords(t) {
			r.Declined = append(r.Declined, id)
		}
	}
	return r
}

func (c *Plane) hasRecords(t *image.Topic) bool {
	for i := range t.Partitions {
		if _, leader, ok := c.leader(core.PartitionID{Topic: t.ID, Index: int32(i)}); ok && leader.View.LEO > 0 {
			return true
		}
	}
	return false
}

// awaitedBy lists the new topics that are closed until the named mirror registers them.
func (c *Plane) awaitedBy(name core.MirrorName) (list []registration.NamedTopic) {
	img := c.Newest()
	for id, t := range shell.Entries(c.Env(), img.Topics) {
		if slices.ContainsFunc(img.Awaited(id), func(k core.MirrorKey) bool { return k.Mirror == name }) {
			list = append(list, registration.NamedTopic{ID: id, Name: t.Name})
		}
	}
	return list
}
