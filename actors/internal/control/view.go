package control

import (
	"slices"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

// Shared is the part of the control plane's state that every node has. It is immutable.
type Shared struct {
	Image          *image.Image
	Ledger         *registration.Ledger
	Full           []core.ReplicaID
	Mirrors        []core.MirrorName
	ProducerPrefix int32
}

// View answers what needs no control actor. A Plane has the original, and each node of a multi-node site has a copy.
type View struct {
	config  Config
	system  *shell.System
	hosts   seam.Hosts
	shared  atomic.Pointer[Shared]
	outside atomic.Pointer[outside]
}

// NewView returns the view of an empty cluster.
func NewView(system *shell.System, hosts seam.Hosts, config Config) *View {
	c, empty := &View{config: config, system: system, hosts: hosts}, image.Empty()
	empty.Version = config.FirstVersion
	c.Install(Shared{Image: empty, Ledger: &registration.Ledger{}, ProducerPrefix: -1})
	return c
}

// Shared returns the current state.
func (c *View) Shared() Shared { return *c.shared.Load() }

// Install replaces the state.
func (c *View) Install(state Shared) { c.shared.Store(&state) }

// Mirrors lists the names of all mirrors, deleted ones included, in order.
func (c *View) Mirrors() []core.MirrorName { return slices.Clone(c.shared.Load().Mirrors) }

// ReplicaStatus is what a replica published last, if it is running and its status is known here.
func (c *View) ReplicaStatus(node core.ReplicaID, id core.PartitionID) (seam.Status, bool) {
	if host, ok := c.hosts.Host(node); ok {
		return host.Status(id)
	}
	return seam.Status{}, false
}

// SetOutside sets the fetchers and the bus.
func (c *View) SetOutside(fetchers Fetchers, bus Bus) { c.outside.Store(&outside{fetchers, bus}) }
