package journaltest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"lockstep/journal"
)

// Clock is the real or simulated time of a Coordinator under test. shell.Env implements it.
type Clock interface {
	Now() time.Time
	WaitFor(d time.Duration, signals ...<-chan struct{}) int
}

// Coordinator checks the contract on an empty store that nobody else writes to. It stays on the calling goroutine, so a
// simulator can run it.
func Coordinator(t testing.TB, store journal.Coordinator, clock Clock) {
	c := contract{t, context.Background(), store, clock}
	c.conditions()
	c.ranges()
	c.limits()
	c.watches()
	c.revocation()
	c.expiry()
}

type contract struct {
	t     testing.TB
	ctx   context.Context
	store journal.Coordinator
	clock Clock
}

func (c contract) expectErr(got, want error) {
	c.t.Helper()
	if !errors.Is(got, want) {
		c.t.Fatalf("got error %v, want %v", got, want)
	}
}

func (c contract) txn(txn journal.Txn) journal.TxnResult {
	c.t.Helper()
	result, err := c.store.Txn(c.ctx, txn)
	c.expectErr(err, nil)
	return result
}

func puts(lease journal.LeaseID, pairs ...string) (list []journal.Put) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		list = append(list, journal.Put{Key: key, Value: []byte(value), Lease: lease})
	}
	return list
}

func pairs(found []journal.KeyValue) (list []string) {
	for _, kv := range found {
		list = append(list, fmt.Sprintf("%s=%s", kv.Key, kv.Value))
	}
	return list
}

func (c contract) get(get journal.Get) []string {
	c.t.Helper()
	return pairs(c.txn(journal.Txn{Gets: []journal.Get{get}}).Gets[0])
}

// watch returns the first n revisions.
func (c contract) watch(watch journal.Watch, n int) (seen []string) {
	c.t.Helper()
	enough := errors.New("enough")
	c.expectErr(c.store.Watch(c.ctx, watch, func(revision int64, changes []journal.KeyValue) error {
		if seen = append(seen, fmt.Sprint(revision-watch.After, pairs(changes))); len(seen) == n {
			return enough
		}
		return nil
	}), enough)
	return seen
}

func (c contract) conditions() {
	is := func(key, value string) journal.Condition { return journal.Condition{Key: key, Value: []byte(value)} }
	revision := c.txn(journal.Txn{}).Revision
	created := revision + 1
	for _, step := range []struct {
		conditions []journal.Condition
		put, want  string
	}{
		{[]journal.Condition{is("a", "")}, "a=1", "a=1"},
		{[]journal.Condition{is("a", "")}, "a=2", "a=1"},
		{[]journal.Condition{is("a", "1"), is("b", "1")}, "a=3", "a=1"},
		{[]journal.Condition{is("a", "1"), is("b", "")}, "a=4", "a=4"},
		{[]journal.Condition{is("a", "1")}, "a=5", "a=4"},
	} {
		held := c.txn(journal.Txn{If: step.conditions}).Succeeded
		got := c.txn(journal.Txn{If: step.conditions, Puts: puts(0, step.put), Gets: []journal.Get{{Range: journal.SingleKey("a")}}})
		if same(c.t, pairs(got.Gets[0]), step.want); held {
			revision++
		}
		if got.Succeeded != held || held != (step.put == step.want) || got.Revision != revision || got.Gets[0][0].CreateRevision != created {
			c.t.Fatalf("put %s: got %+v, want revision %d and create revision %d", step.put, got, revision, created)
		}
	}
}

func (c contract) ranges() {
	all := journal.KeysUnder("r/")
	before := c.txn(journal.Txn{Puts: puts(0, "r/3=c", "r/1=a", "r/2=b", "r0=outside")}).Revision
	after := c.txn(journal.Txn{Deletes: []journal.KeyRange{{From: "r/1", To: "r/3"}}, Puts: puts(0, "r/3=d", "r/4=e")}).Revision
	same(c.t, c.get(journal.Get{Range: all}), "r/3=d", "r/4=e")
	same(c.t, c.get(journal.Get{Range: all, Revision: before}), "r/1=a", "r/2=b", "r/3=c")
	same(c.t, c.get(journal.Get{Range: all, Revision: before, Limit: 2, KeysOnly: true}), "r/1=", "r/2=")

	c.expectErr(c.store.Compact(c.ctx, after), nil)
	c.expectErr(c.store.Compact(c.ctx, after), journal.ErrCompacted)
	_, err := c.store.Txn(c.ctx, journal.Txn{Gets: []journal.Get{{Range: all, Revision: before}}})
	c.expectErr(err, journal.ErrCompacted)
	c.expectErr(c.store.Watch(c.ctx, journal.Watch{Range: all, After: before - 1}, nil), journal.ErrCompacted)
	same(c.t, c.get(journal.Get{Range: all, Revision: after}), "r/3=d", "r/4=e")
}

func (c contract) limits() {
	var many []journal.Put
	for i := range journal.MaxTxnOps + 1 {
		many = append(many, journal.Put{Key: fmt.Sprint("many/", i), Value: []byte{1}})
	}
	c.txn(journal.Txn{Puts: many[1:]})
	revision := c.txn(journal.Txn{Puts: []journal.Put{{Key: "large", Value: make([]byte, journal.MaxTxnBytes-1024)}}}).Revision
	for i, txn := range []journal.Txn{
		{Puts: many},
		{Puts: []journal.Put{{Key: "large", Value: make([]byte, journal.MaxTxnBytes)}}},
		{Puts: puts(0, "a=1", "a=2")},
		{Puts: many[:1], Deletes: []journal.KeyRange{journal.KeysUnder("many/")}},
		{Gets: []journal.Get{{Range: journal.SingleKey("a"), Revision: revision + 1}}},
	} {
		if _, err := c.store.Txn(c.ctx, txn); err == nil || c.txn(journal.Txn{}).Revision != revision {
			c.t.Fatalf("invalid transaction %d was accepted", i)
		}
	}
}

func (c contract) watches() {
	watch := journal.Watch{Range: journal.KeysUnder("w/"), After: c.txn(journal.Txn{Puts: puts(0, "w/0=old")}).Revision}
	c.txn(journal.Txn{Puts: puts(0, "w/2=b", "x=outside", "w/1=a")})
	c.txn(journal.Txn{Deletes: []journal.KeyRange{journal.SingleKey("w/1")}})
	c.txn(journal.Txn{Puts: puts(0, "w/2=c")})
	same(c.t, c.watch(watch, 3), "1 [w/2=b w/1=a]", "2 [w/1=]", "3 [w/2=c]")
	watch.PutsOnly = true
	same(c.t, c.watch(watch, 2), "1 [w/2=b w/1=a]", "3 [w/2=c]")

	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	c.expectErr(c.store.Watch(ctx, watch, func(int64, []journal.KeyValue) error { cancel(); return nil }), context.Canceled)
}

func (c contract) revocation() {
	lease, err := c.store.Grant(c.ctx, time.Hour)
	c.expectErr(err, nil)
	leased := journal.Get{Range: journal.KeysUnder("l/")}
	if got := c.txn(journal.Txn{Puts: puts(lease, "l/1=a", "l/2=b"), Gets: []journal.Get{leased}}).Gets[0][0].Lease; got != lease {
		c.t.Fatalf("the key has lease %d, want %d", got, lease)
	}
	c.expectErr(c.store.KeepAlive(c.ctx, lease), nil)
	c.expectErr(c.store.Revoke(c.ctx, lease), nil)
	c.expectErr(c.store.Revoke(c.ctx, lease), journal.ErrLeaseExpired)
	c.expectErr(c.store.KeepAlive(c.ctx, lease), journal.ErrLeaseExpired)
	_, err = c.store.Txn(c.ctx, journal.Txn{Puts: puts(lease, "l/3=c")})
	c.expectErr(err, journal.ErrLeaseExpired)
	same(c.t, c.get(leased))
}

func (c contract) expiry() {
	const ttl = 2500 * time.Millisecond // etcd counts whole seconds, so this must be rounded up
	sent := c.clock.Now()
	lease, err := c.store.Grant(c.ctx, ttl)
	c.expectErr(err, nil)
	revision := c.txn(journal.Txn{Puts: puts(lease, "e/1=a", "e/2=b")}).Revision
	c.clock.WaitFor(ttl / 2)
	if now := c.clock.Now(); c.store.KeepAlive(c.ctx, lease) == nil { // on a busy machine it may come too late
		sent = now
	}
	same(c.t, c.watch(journal.Watch{Range: journal.KeysUnder("e/"), After: revision}, 1), "1 [e/1= e/2=]")
	if lasted := c.clock.Now().Sub(sent); lasted < ttl {
		c.t.Fatalf("a lease of %s expired %s after its renewal was sent", ttl, lasted)
	}
}
