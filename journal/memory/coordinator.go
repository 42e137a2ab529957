package memory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"lockstep/journal"
)

// Clock gives a Coordinator real or simulated time. shell.Env implements it.
type Clock interface {
	Now() time.Time
	WaitFor(d time.Duration, signals ...<-chan struct{}) int
}

// Coordinator is a model of etcd for tests. It starts no goroutine, and only Watch blocks.
type Coordinator struct {
	clock Clock

	mu sync.Mutex
	keyspace
	lastLease journal.LeaseID
	full      bool
	changed   chan struct{} // closed and replaced at each revision
}

type keyspace struct {
	keys      []journal.KeyValue // sorted
	history   []revision
	revision  int64
	compacted int64
	leases    map[journal.LeaseID]lease
}

// revision holds the changed keys before and after a transaction. An absent key has no CreateRevision.
type revision struct {
	number        int64
	before, after []journal.KeyValue
}

type lease struct {
	ttl      time.Duration
	deadline time.Time
}

// NewCoordinator returns an empty store.
func NewCoordinator(clock Clock) *Coordinator {
	return &Coordinator{clock: clock, revision: 1, leases: map[journal.LeaseID]lease{}, changed: make(chan struct{})}
}

// SetFull raises or clears the alarm of an exceeded quota.
func (c *Coordinator) SetFull(full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.full = full
}

// RenewLeases restarts every lease, as a newly elected etcd leader does.
func (c *Coordinator) RenewLeases() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.renewLeases()
}

func (c *Coordinator) renewLeases() {
	for id, l := range c.leases {
		c.leases[id] = lease{l.ttl, c.clock.Now().Add(l.ttl)}
	}
}

// Backup returns a function that puts the store back into its present state.
func (c *Coordinator) Backup() (restore func()) {
	c.lockAndExpire()
	defer c.mu.Unlock()
	saved := c.clone()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.keyspace = saved.clone()
		c.renewLeases()
	}
}

func (k keyspace) clone() keyspace {
	k.keys, k.history, k.leases = slices.Clone(k.keys), slices.Clone(k.history), maps.Clone(k.leases)
	return k
}

func (c *Coordinator) lockAndExpire() {
	c.mu.Lock()
	for _, id := range slices.Sorted(maps.Keys(c.leases)) {
		if !c.clock.Now().Before(c.leases[id].deadline) {
			c.revoke(id)
		}
	}
}

func search(keys []journal.KeyValue, key string) int {
	return sort.Search(len(keys), func(i int) bool { return keys[i].Key >= key })
}

func (c *Coordinator) within(r journal.KeyRange) []journal.KeyValue {
	rest := c.keys[search(c.keys, r.From):]
	return rest[:search(rest, r.To)]
}

func (c *Coordinator) lookup(key string) journal.KeyValue {
	if found := c.within(journal.SingleKey(key)); len(found) > 0 {
		return found[0]
	}
	return journal.KeyValue{Key: key}
}

func withChange(keys []journal.KeyValue, change journal.KeyValue) []journal.KeyValue {
	from, to := search(keys, change.Key), search(keys, change.Key+"\x00")
	if change.CreateRevision == 0 {
		return slices.Delete(keys, from, to)
	}
	return slices.Replace(keys, from, to, change)
}

func (c *Coordinator) commit(changes []journal.KeyValue) {
	if len(changes) == 0 {
		return
	}
	c.revision++
	r := revision{number: c.revision, after: changes}
	for _, change := range changes {
		r.before = append(r.before, c.lookup(change.Key))
		c.keys = withChange(c.keys, change)
	}
	c.history = append(c.history, r)
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Coordinator) since(number int64) []revision {
	return c.history[sort.Search(len(c.history), func(i int) bool { return c.history[i].number > number }):]
}

// Txn implements journal.Coordinator.
func (c *Coordinator) Txn(ctx context.Context, txn journal.Txn) (journal.TxnResult, error) {
	c.lockAndExpire()
	defer c.mu.Unlock()
	if err := errors.Join(ctx.Err(), c.validate(txn)); err != nil {
		return journal.TxnResult{}, err
	}
	failed := slices.ContainsFunc(txn.If, func(want journal.Condition) bool {
		found := c.lookup(want.Key)
		return !bytes.Equal(found.Value, want.Value) || len(want.Value) == 0 && found.CreateRevision != 0
	})
	if !failed {
		if err := c.write(txn); err != nil {
			return journal.TxnResult{}, err
		}
	}
	result := journal.TxnResult{Succeeded: !failed, Revision: c.revision}
	for _, get := range txn.Gets {
		result.Gets = append(result.Gets, c.read(get))
	}
	return result, nil
}

func (c *Coordinator) validate(txn journal.Txn) error {
	size := 0
	written := slices.Clone(txn.Deletes)
	for _, put := range txn.Puts {
		if slices.ContainsFunc(written, func(r journal.KeyRange) bool { return r.Contains(put.Key) }) {
			return fmt.Errorf("the transaction writes key %q twice", put.Key)
		}
		written = append(written, journal.SingleKey(put.Key))
		size += len(put.Key) + len(put.Value)
	}
	if ops := max(len(txn.If), len(written)+len(txn.Gets)); ops > journal.MaxTxnOps || size > journal.MaxTxnBytes {
		return fmt.Errorf("a transaction of %d operations and %d bytes is too large", ops, size)
	}
	if c.full && len(txn.Puts) > 0 {
		return journal.ErrCoordinatorFull
	}
	for _, get := range txn.Gets {
		if get.Revision > c.revision {
			return fmt.Errorf("revision %d is in the future", get.Revision)
		}
		if get.Revision != 0 && get.Revision < c.compacted {
			return journal.ErrCompacted
		}
	}
	return nil
}

func (c *Coordinator) write(txn journal.Txn) error {
	var changes []journal.KeyValue
	for _, r := range txn.Deletes {
		for _, kv := range c.within(r) {
			changes = append(changes, journal.KeyValue{Key: kv.Key})
		}
	}
	for _, put := range txn.Puts {
		if _, ok := c.leases[put.Lease]; !ok && put.Lease != 0 {
			return journal.ErrLeaseExpired
		}
		kv := c.lookup(put.Key)
		kv.Value, kv.Lease = slices.Clone(put.Value), put.Lease
		if kv.CreateRevision == 0 {
			kv.CreateRevision = c.revision + 1
		}
		changes = append(changes, kv)
	}
	c.commit(changes)
	return nil
}

func (c *Coordinator) read(get journal.Get) []journal.KeyValue {
	found := slices.Clone(c.within(get.Range))
	if get.Revision != 0 {
		for _, r := range slices.Backward(c.since(get.Revision)) {
			for _, kv := range slices.Backward(r.before) {
				if get.Range.Contains(kv.Key) {
					found = withChange(found, kv)
				}
			}
		}
	}
	if get.Limit > 0 {
		found = found[:min(get.Limit, len(found))]
	}
	if get.KeysOnly {
		for i := range found {
			found[i].Value = nil
		}
	}
	return found
}

// Changes is one step of Watch that does not block. It returns the first matching revision after watch.After, or else
// the newest revision and no changes.
func (c *Coordinator) Changes(watch journal.Watch) (int64, []journal.KeyValue, error) {
	c.lockAndExpire()
	defer c.mu.Unlock()
	if watch.After+1 < c.compacted {
		return 0, nil, journal.ErrCompacted
	}
	for _, r := range c.since(watch.After) {
		changes := slices.DeleteFunc(slices.Clone(r.after), func(kv journal.KeyValue) bool {
			return !watch.Range.Contains(kv.Key) || watch.PutsOnly && kv.CreateRevision == 0
		})
		if len(changes) > 0 {
			return r.number, changes, nil
		}
	}
	return max(watch.After, c.revision), nil, nil
}

// Changed returns a channel that is closed at the next revision.
func (c *Coordinator) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// Watch implements journal.Coordinator.
func (c *Coordinator) Watch(ctx context.Context, watch journal.Watch, visit func(int64, []journal.KeyValue) error) error {
	const expiryInterval = 500 * time.Millisecond // how often etcd looks for expired leases
	for ctx.Err() == nil {
		changed := c.Changed()
		number, changes, err := c.Changes(watch)
		if err != nil {
			return err
		}
		watch.After = number
		if len(changes) == 0 {
			c.clock.WaitFor(expiryInterval, changed, ctx.Done())
		} else if err := visit(number, changes); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Grant implements journal.Coordinator.
func (c *Coordinator) Grant(_ context.Context, ttl time.Duration) (journal.LeaseID, error) {
	c.lockAndExpire()
	defer c.mu.Unlock()
	if c.full {
		return 0, journal.ErrCoordinatorFull
	}
	c.lastLease++
	c.leases[c.lastLease] = lease{ttl, c.clock.Now().Add(ttl)}
	return c.lastLease, nil
}

// KeepAlive implements journal.Coordinator.
func (c *Coordinator) KeepAlive(_ context.Context, id journal.LeaseID) error {
	c.lockAndExpire()
	defer c.mu.Unlock()
	l, ok := c.leases[id]
	if !ok {
		return journal.ErrLeaseExpired
	}
	c.leases[id] = lease{l.ttl, c.clock.Now().Add(l.ttl)}
	return nil
}

// Revoke implements journal.Coordinator.
func (c *Coordinator) Revoke(_ context.Context, id journal.LeaseID) error {
	c.lockAndExpire()
	defer c.mu.Unlock()
	if _, ok := c.leases[id]; !ok {
		return journal.ErrLeaseExpired
	}
	c.revoke(id)
	return nil
}

func (c *Coordinator) revoke(id journal.LeaseID) {
	delete(c.leases, id)
	var changes []journal.KeyValue
	for _, kv := range c.keys {
		if kv.Lease == id {
			changes = append(changes, journal.KeyValue{Key: kv.Key})
		}
	}
	c.commit(changes)
}

// Compact implements journal.Coordinator.
func (c *Coordinator) Compact(_ context.Context, number int64) error {
	c.lockAndExpire()
	defer c.mu.Unlock()
	if number <= c.compacted {
		return journal.ErrCompacted
	}
	if number > c.revision {
		return fmt.Errorf("revision %d is in the future", number)
	}
	c.history, c.compacted = slices.Clone(c.since(number-1)), number
	return nil
}
