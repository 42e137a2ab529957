package journal

import (
	"context"
	"errors"
	"time"
)

// Coordinator is the part of etcd that a multi-node site uses: a linearizable key-value store with leases and watches.
// Keys are relative to the site's prefix. A write that returns an error may have been applied, or may be applied later.
type Coordinator interface {
	// Txn runs a transaction atomically. One that changes a key raises the revision by one.
	Txn(ctx context.Context, txn Txn) (TxnResult, error)
	// Watch calls visit on the caller's goroutine with the changes of each revision, in order. It returns when ctx ends,
	// visit fails, the connection breaks or a revision it needs is compacted, and never returns nil.
	Watch(ctx context.Context, watch Watch, visit func(revision int64, changes []KeyValue) error) error
	// Grant creates a lease that lasts at least ttl. Its keys are deleted when it expires.
	Grant(ctx context.Context, ttl time.Duration) (LeaseID, error)
	// KeepAlive renews a lease once.
	KeepAlive(ctx context.Context, lease LeaseID) error
	// Revoke ends a lease now.
	Revoke(ctx context.Context, lease LeaseID) error
	// Compact discards the history before a revision, under every prefix.
	Compact(ctx context.Context, revision int64) error
}

// The default limits of an etcd server: --max-txn-ops and --max-request-bytes.
const (
	MaxTxnOps   = 128
	MaxTxnBytes = 1536 << 10
)

// Errors of a Coordinator.
var (
	ErrCompacted    = errors.New("etcd has compacted the requested revision")
	ErrLeaseExpired = errors.New("the etcd lease has expired")
	ErrAccessDenied = errors.New("etcd denied access")
	// ErrCoordinatorFull refuses puts and new leases. The write that crosses the quota may be applied despite the error.
	ErrCoordinatorFull = errors.New("etcd is full: run etcdctl compact, etcdctl defrag --cluster and etcdctl alarm disarm, " +
		"or raise its --quota-backend-bytes (see docs/etcd.md)")
)

// LeaseID names a lease. Zero is no lease.
type LeaseID int64

// KeyValue is a stored key. In a watch, a deleted key has only Key set.
type KeyValue struct {
	Key            string
	Value          []byte
	CreateRevision int64
	Lease          LeaseID
}

// Txn applies Deletes and Puts if all conditions hold. It then reads Gets, whether they held or not.
// No key may be put twice, or both put and deleted.
type Txn struct {
	If      []Condition
	Deletes []KeyRange
	Puts    []Put
	Gets    []Get
}

// Condition holds if Key has exactly this value. An empty Value requires that the key does not exist.
type Condition struct {
	Key   string
	Value []byte
}

// Put sets a key, which lives as long as Lease if that is set.
type Put struct {
	Key   string
	Value []byte
	Lease LeaseID
}

// KeyRange is the keys from From up to, but excluding, To.
type KeyRange struct{ From, To string }

// SingleKey is the range that holds only key.
func SingleKey(key string) KeyRange { return KeyRange{key, key + "\x00"} }

// KeysUnder is the range of keys that begin with prefix, which must end in an ASCII character.
func KeysUnder(prefix string) KeyRange {
	end := []byte(prefix)
	end[len(end)-1]++
	return KeyRange{prefix, string(end)}
}

// Contains reports whether key is in the range.
func (r KeyRange) Contains(key string) bool { return r.From <= key && key < r.To }

// Get reads a range in key order.
type Get struct {
	Range    KeyRange
	Revision int64 // 0 is the newest
	Limit    int   // 0 is unlimited
	KeysOnly bool
}

// TxnResult is the outcome of a transaction.
type TxnResult struct {
	Succeeded bool         // all conditions held
	Revision  int64        // of the store, after the transaction
	Gets      [][]KeyValue // one for each of Txn.Gets
}

// Watch selects the changes to a range that come after a revision.
type Watch struct {
	Range    KeyRange
	After    int64
	PutsOnly bool
}
