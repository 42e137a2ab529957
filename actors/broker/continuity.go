package broker

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// Continues reports whether this site is known to have all that it acknowledged while a process led a partition in an
// epoch. That is so if this process ran together with that one, or the site saw that process or that epoch end. A site that
// was restored from an older backup did not (R11). known is false while older nodes may be part of the site.
func (c *Cluster) Continues(id core.PartitionID, process core.Incarnation, epoch core.LeaderEpoch) (continues, known bool) {
	img := c.Newest()
	if peers := c.mesh(); peers != nil {
		return peers.Met(process) || img.SawEnd(process), img.Supports(image.FeatureLevel3)
	}
	p, _ := img.Partition(id)
	later := func(end image.RunEnd) bool { return end.Incarnation == process && end.Epoch > epoch }
	return process == img.Incarnation || slices.ContainsFunc(p.RunEnds, later), true
}

// RunID identifies this running copy of the site by the process of its controller (C16). It is zero while that is unknown.
// supported is false while older nodes may be part of the site.
func (c *Cluster) RunID() (run core.Incarnation, supported bool) {
	img := c.Newest()
	peers := c.mesh()
	if peers == nil {
		return img.Incarnation, true
	}
	// Until the controller has registered, the image names its predecessor, which may still be running in another copy.
	if boot := img.Nodes[img.Controller].Boot; peers.Met(boot) {
		run = boot
	}
	return run, img.Supports(image.FeatureLevel3)
}

// Met reports whether this process has been connected to another node's process.
func (c *Cluster) Met(process core.Incarnation) bool {
	peers := c.mesh()
	return peers != nil && peers.Met(process)
}
