package membership_test

import (
	"fmt"
	"testing"
	"time"

	"lockstep/actors/internal/membership"
	"lockstep/testkit/testenv"
)

// revoke ends a node's lease early, and keeps the node from hearing of it.
func (n *node) revoke() {
	n.link.cut.Store(true)
	testenv.Must(n.site.t, n.site.store.Revoke(n.site.t.Context(), n.site.keys(fmt.Sprint("members/nodes/", n.id)).Gets[0][0].Lease))
}

func TestRevokedLeaseIsWaitedOut(t *testing.T) {
	for name, succeed := range map[string]func(s *site, peer *node){
		"by a peer":          func(_ *site, peer *node) { peer.elect() },
		"by a new node":      func(s *site, _ *node) { s.node(3).start().elect() },
		"by its replacement": func(s *site, _ *node) { s.node(1).start() },
	} {
		for _, wasFull := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", etcd was full: ", wasFull), func(t *testing.T) {
				modelled(t, func(t *testing.T, s *site) {
					a, b := s.node(1).start(), s.node(2).start()
					term := a.elect()
					s.model.SetFull(wasFull)
					<-time.After(10 * time.Second)
					testenv.Must(t, term.Err())
					a.revoke()
					s.model.SetFull(false)
					if succeed(s, b); a.LeaseValid(time.Now()) || term.Err() == nil {
						t.Fatal("node 1 trusts its lease beside its successor")
					}
				})
			})
		}
	}
}

func TestOrdinaryDeparturesAreNotWaitedOut(t *testing.T) {
	modelled(t, func(t *testing.T, s *site) {
		a, b, c := s.three()
		a.elect()
		start := time.Now()
		a.Close()
		if b.elect(); time.Since(start) > 200*time.Millisecond {
			t.Errorf("the election after a clean stop took %s", time.Since(start))
		}
		start = time.Now()
		b.kill()
		if c.elect(); time.Since(start) > membership.DefaultLeaseTTL+time.Second {
			t.Errorf("the election after a crash took %s", time.Since(start))
		}
		await(t, "only node 3 has renewals", func() bool { return len(s.keys("renewals/").Gets[0]) == 2 })
	})
}
