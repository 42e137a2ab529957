package broker

import (
	"fmt"
	"time"

	"lockstep/actors/internal/membership"
)

// DefaultNodeLease is how long a node may be silent before others take over from it, unless Site.LeaseTTL is set.
const DefaultNodeLease = membership.DefaultLeaseTTL

// HungWrite is how long one write may take before a site reports that its disk hangs.
const HungWrite = 5 * time.Second

// HungVolume returns an error if a volume of this process has been busy with one write for the limit or longer.
func (c *Cluster) HungVolume(limit time.Duration) error {
	for _, b := range c.brokers {
		if b.node().WriteWait() >= limit {
			return fmt.Errorf("the disk of %s %d has not completed a write for %s", c.Newest().BrokerNoun(), b.ID(), limit)
		}
	}
	return nil
}
