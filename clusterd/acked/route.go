package acked

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// Route sends a client's connections to whichever site is active, as a DNS name or load balancer would. It lets a
// running client leave a site that is still up. All sites must have the same number of brokers.
type Route struct {
	mu      sync.Mutex
	active  []string
	brokers map[string]int // the position of every address seen so far
	conns   []net.Conn
}

// SwitchTo makes the site with these broker addresses the active one and closes the connections to the previous one.
func (r *Route) SwitchTo(brokers []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(r.active, brokers) {
		return
	}
	if r.brokers == nil {
		r.brokers = map[string]int{}
	}
	for i, address := range brokers {
		r.brokers[address] = i
	}
	for _, conn := range r.conns {
		_ = conn.Close() // the client may have closed it already
	}
	r.active, r.conns = brokers, nil
}

// Dial is a kgo.Dialer. It may be used after the first SwitchTo.
func (r *Route) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, r.active[r.brokers[address]])
	if err == nil {
		r.conns = append(r.conns, conn)
	}
	return conn, err
}
