package fetcher

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// One broker of a source may hang, or be cut off from the others and serve stale metadata. Neither causes an error.
const (
	// dialStagger is how long a dial may take before the next address is tried as well.
	dialStagger = 500 * time.Millisecond
	// overdueAfter is how long past its fetch wait a broker may be silent before other brokers are asked who leads.
	overdueAfter = time.Second
	// The interval between those requests grows with the length of the outage.
	minLeaderPoll, maxLeaderPoll = 250 * time.Millisecond, 5 * time.Second
)

// addressBook remembers the brokers of each source, by the bootstrap addresses that led to them.
type addressBook struct {
	mu        sync.Mutex
	brokers   map[string][]string
	preferred map[string]string
}

func newAddressBook() *addressBook {
	return &addressBook{brokers: map[string][]string{}, preferred: map[string]string{}}
}

func (b *addressBook) setBrokers(c Config, brokers map[core.ReplicaID]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.brokers[c.Bootstrap] = slices.Sorted(maps.Values(brokers))
}

func (b *addressBook) prefer(c Config, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.preferred[c.Bootstrap] = addr
}

// list starts at the preferred address.
func (b *addressBook) list(c Config) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	addrs := c.addressesWith(b.brokers[c.Bootstrap])
	return rotate(addrs, max(slices.Index(addrs, b.preferred[c.Bootstrap]), 0))
}

func (c Config) addressesWith(brokers []string) []string {
	addrs := c.Addresses()
	for _, addr := range brokers {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func rotate(addrs []string, first int) []string { return slices.Concat(addrs[first:], addrs[:first]) }

// tryBrokers calls read with one broker after the other until it succeeds. Each call starts with another broker, so
// that one with stale metadata cannot hide an election.
func (m *mirrorRun) tryBrokers(read func(context.Context, *Conn) error) (err error) {
	addrs := m.config.addressesWith(slices.Sorted(maps.Values(m.brokers)))
	if askBrokersInTurn {
		addrs = rotate(addrs, slices.Index(addrs, m.lastAsked)+1)
	}
	timeout := min(m.config.RequestTimeout, metadataTimeout)
	for len(addrs) > 0 {
		conn, dialErr := m.dialFirst(addrs, timeout)
		if dialErr != nil {
			return cmp.Or(err, dialErr)
		}
		ctx, cancel := m.env.WithTimeout(m.ctx, timeout)
		err = read(ctx, conn)
		cancel()
		conn.Close()
		if m.lastAsked = conn.addr; err == nil {
			return nil
		}
		err = fmt.Errorf("%s: %w", conn.addr, err)
		addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == conn.addr })
	}
	return err
}

// dialFirst returns a connection to the first of the addresses that responds.
func (m *mirrorRun) dialFirst(addrs []string, timeout time.Duration) (first *Conn, err error) {
	race, finish := context.WithCancel(m.ctx)
	defer finish()
	conns, errs := make([]*Conn, len(addrs)), make([]error, len(addrs))
	var dials shell.Group
	for i, addr := range addrs {
		done := make(chan struct{})
		dials.Go(m.env, func() {
			defer close(done)
			ctx, cancel := m.env.WithTimeout(race, timeout)
			defer cancel()
			if conns[i], errs[i] = m.dial(ctx, addr); errs[i] == nil {
				finish()
			}
		})
		if m.env.WaitFor(dialStagger, done, race.Done()); race.Err() != nil {
			break
		}
	}
	dials.Wait(m.env)
	for i, conn := range conns {
		switch {
		case errs[i] != nil:
			err = fmt.Errorf("%s: %w", addrs[i], errs[i])
		case first == nil:
			first = conn
		case conn != nil:
			conn.Close()
		}
	}
	if first != nil {
		return first, nil
	}
	return nil, err
}

// updateBrokers takes the broker list of a response. A stale response cannot remove a broker that has since been elected.
func (m *mirrorRun) updateBrokers(md metadata, stale bool) {
	brokers := maps.Clone(md.brokers)
	if stale {
		for id, addr := range m.brokers {
			brokers[id] = cmp.Or(brokers[id], addr)
		}
	}
	m.brokers = brokers
	m.all.addresses.setBrokers(m.config, brokers)
}

// leaderWatch decides when a fetcher asks whether its broker still leads.
type leaderWatch struct {
	heardAt       time.Time // the last response, or the last moment without a request in flight
	unconfirmedAt time.Time // the last response in which the broker could not confirm its leadership
	statesTime    bool      // the broker has stated T for an ungated partition, as a multi-node source does
	doubtedSince  time.Time
	nextPoll      time.Time
}

func (w *leaderWatch) observe(p *messages.FetchResponsePartition, sync bool, now time.Time) {
	switch e := p.Evidence; {
	case e == nil || e.Gating || p.ErrorCode != 0:
	case e.TimeMs > 0:
		w.statesTime = true
	case sync || w.statesTime:
		w.unconfirmedAt = now
	}
}

// watchLeader keeps asking for metadata while the broker is unreachable, silent, or out of touch with its controller.
// Acks at a successor wait until this mirror has found it.
func (f *fetcher) watchLeader(now time.Time) {
	w, wait := &f.leader, f.mirror.config.FetchWait
	if f.flight == nil {
		wait = min(wait, time.Second)
		if f.stream == nil && !f.checking {
			w.heardAt = now
		}
	}
	if f.pause.last == 0 && now.Sub(w.heardAt) < wait+overdueAfter && now.Sub(w.unconfirmedAt) > maxRefreshInterval {
		w.doubtedSince = now
	} else if !now.Before(w.nextPoll) && lookForSuccessor {
		w.nextPoll = now.Add(min(max(now.Sub(w.doubtedSince)/16, minLeaderPoll), maxLeaderPoll))
		f.mirror.refresh()
	}
}
