// Package confirm tells a node of a multi-node site how recently its image and registrations were known to be current.
// Evidence for mirrors rests on that. One confirmation covers all partitions of the node, and no ack waits for it.
package confirm

import (
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

const (
	// maxSkew is the difference between two nodes' clocks above which a warning is logged.
	maxSkew = time.Second

	renewalsPerAge   = 4
	skewWarningEvery = 10 * time.Minute
	// maxDoubts bounds the registration epochs that mirrors can make a node remember.
	maxDoubts = 1 << 17
)

// maxAge is how long a confirmation can be used under a claim lease.
func maxAge(lease time.Duration) time.Duration {
	return min(lease/4, time.Second).Truncate(time.Millisecond)
}

// Config connects a Cache to its node. No function may block.
type Config struct {
	// Ask makes the controller read its clock and then verify that it is still elected. The reply follows every
	// change that the controller had published by then. It is called exactly once.
	Ask func(reply func(mirror.ClaimTime, error))
	// Lease is the site's claim lease.
	Lease func() time.Duration
	// Resumed is called for each partition whose evidence was withheld, when there is a confirmation again.
	Resumed func(core.PartitionID)
}

// Confirmation says that the node has received everything that was published up to an instant.
type Confirmation struct {
	t     mirror.ClaimTime
	asked core.Now
	round int64 // of the request; 0 if there is no confirmation
}

// usable also counts wall time, because the monotonic clock can stop while a machine is suspended.
func (c Confirmation) usable(now core.Now, lease time.Duration) bool {
	age := max(time.Duration(now.Mono-c.asked.Mono), time.Duration(now.Wall-c.asked.Wall)*time.Millisecond)
	return c.round > 0 && age <= maxAge(lease)
}

// Cache holds the newest confirmation, and renews it until it has been unused for a claim lease.
type Cache struct {
	system *shell.System
	config Config

	mu          sync.Mutex
	newest      Confirmation
	rounds      int64 // requests sent
	renewing    bool  // a request is in flight or scheduled
	closed      bool
	lastUse     int64
	nextWarning int64
	withheld    map[core.PartitionID]bool
	doubts      map[core.RegistrationEpoch]int64 // the value of rounds when a mirror first named the epoch
}

// New returns a cache that sends nothing until it is used.
func New(system *shell.System, config Config) *Cache {
	return &Cache{system: system, config: config, withheld: map[core.PartitionID]bool{}, doubts: map[core.RegistrationEpoch]int64{}}
}

// Close ends the renewals.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}

// Newest returns the newest confirmation. Call it before reading the state that it is to confirm.
func (c *Cache) Newest() Confirmation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

// Vouch returns the time and the lease that a partition's evidence may state, or false if it must be withheld.
//
// The destination counts its lease from a request that may be newer than the confirmation. The lease is shortened by the
// greatest possible age, so the claim ends within the site's lease of any release that the node has missed.
func (c *Cache) Vouch(id core.PartitionID, by Confirmation, lease time.Duration) (t mirror.ClaimTime, stated time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.use()
	switch {
	case !evidenceNeedsConfirmation:
		return mirror.ClaimTime{Clock: now.Wall}, lease, true
	case !by.usable(now, lease):
		c.withheld[id] = true
		return t, 0, false
	case leaseCoversAge:
		lease -= maxAge(lease)
	}
	return by.t, lease, true
}

// Covers reports whether the node would know a registration epoch by now if the site had issued it. Call it before the
// lookup. The first call for an epoch returns false, because the registration may be newer than any confirmation.
func (c *Cache) Covers(epoch core.RegistrationEpoch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.use()
	if _, seen := c.doubts[epoch]; !seen {
		if len(c.doubts) == maxDoubts {
			clear(c.doubts)
		}
		c.doubts[epoch] = c.rounds
	}
	return c.newest.round > c.doubts[epoch] && c.newest.usable(now, c.config.Lease()) || !refusalNeedsConfirmation
}

// use keeps the renewals going and returns the time. It needs c.mu.
func (c *Cache) use() core.Now {
	now := c.system.Clock.Now()
	c.lastUse = now.Mono
	if !c.renewing {
		c.renewing = true
		c.system.After(0, c.renew)
	}
	return now
}

func (c *Cache) renew() {
	c.mu.Lock()
	c.rounds++
	next := Confirmation{asked: c.system.Clock.Now(), round: c.rounds}
	needed := !c.closed && (len(c.withheld) > 0 || time.Duration(next.asked.Mono-c.lastUse) < c.config.Lease())
	c.renewing = needed
	c.mu.Unlock()
	if !needed {
		return
	}
	c.config.Ask(func(t mirror.ClaimTime, err error) {
		if next.t = t; err == nil {
			for id := range shell.Entries(c.system.Env, c.store(next)) {
				c.config.Resumed(id)
			}
		}
		interval := max(maxAge(c.config.Lease())/renewalsPerAge, time.Millisecond)
		c.system.Clock.Wake(next.asked.Mono+int64(interval), c.renew)
	})
}

// store returns the partitions that can give evidence again.
func (c *Cache) store(next Confirmation) (resumed map[core.PartitionID]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.system.Clock.Now()
	skew := time.Duration(max(next.t.Clock-now.Wall, next.asked.Wall-next.t.Clock)) * time.Millisecond
	if skew > maxSkew && now.Mono >= c.nextWarning {
		c.nextWarning = now.Mono + int64(skewWarningEvery)
		c.system.Logger.Warn("this node's clock differs from the controller's, which makes the times in mirror claims inexact; synchronize the clocks",
			"difference", skew.String())
	}
	if !ageFromRequest {
		next.asked = now
	}
	if timeOfSlowerClock {
		next.t.Clock = min(next.t.Clock, next.asked.Wall)
	} else {
		next.t.Clock = max(next.t.Clock, next.asked.Wall)
	}
	c.newest = next
	if len(c.withheld) > 0 && next.usable(now, c.config.Lease()) {
		resumed, c.withheld = c.withheld, map[core.PartitionID]bool{}
	}
	return resumed
}
