package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
)

// ReportContact tells every node whether the site is isolated from its failover mirror. It does not block. A report can
// be lost, so the controller's service repeats it.
func (c *Cluster) ReportContact(contact image.Contact) {
	if img := c.Newest(); img.Contact != contact && img.Supports(image.FeatureLevel2) {
		shell.Ask(c.ToController(), controller.NoteContact{Contact: contact}, func(controller.Done, *shell.Failed) {})
	}
}

// ReportBehind is ReportContact for whether the site was restored or has lost records.
func (c *Cluster) ReportBehind(behind bool) {
	if img := c.Newest(); img.Behind != behind && img.Supports(image.FeatureLevel3) {
		shell.Ask(c.ToController(), controller.NoteBehind{Behind: behind}, func(controller.Done, *shell.Failed) {})
	}
}

// UnclaimedAt is when a topic of a mirror last ceased to be SYNC while this process was the controller, in monotonic ns, or 0.
func (c *Cluster) UnclaimedAt(name core.MirrorName) int64 { return c.stats.MirrorUnclaimedAt(name) }

// PatternsChangedAt is UnclaimedAt for a change of the mirror's patterns.
func (c *Cluster) PatternsChangedAt(name core.MirrorName) int64 {
	return c.stats.MirrorPatternsChangedAt(name)
}
