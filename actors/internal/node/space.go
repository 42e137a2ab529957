package node

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"lockstep/actors/histogram"
	"lockstep/journal"
)

var errNoVolume = errors.New("the broker has no volume")

// Dir is the directory of the broker's volume, absolute: what clients are told must mean the same to each of them.
func (n *Node) Dir() string {
	if path, err := filepath.Abs(n.config.Dir); err == nil {
		return path
	}
	return n.config.Dir // the working directory is gone
}

// Space is the size of the file system that holds the broker's volume, and what of it this process may still use, in
// bytes.
func (n *Node) Space() (total, usable int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(n.config.Dir, &st); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: n.config.Dir, Err: err}
	}
	return int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), nil
}

// Sizes is how many bytes the record batches of replicas of this broker take on its volume. The error is why the volume
// cannot be asked. It may block on the index.
func (n *Node) Sizes(replicas []*Replica) ([]int64, error) {
	n.mu.RLock()
	store, lost := n.store, n.lost
	n.mu.RUnlock()
	if lost != nil {
		return nil, lost
	}
	if store == nil {
		return nil, errNoVolume
	}
	streams := make([]journal.Stream, len(replicas))
	for i, r := range replicas {
		streams[i] = r.stream
	}
	return store.Sizes(streams)
}

// SyncTimes is the fsync latency of the broker's volume. It returns false if the broker has no volume on disk.
func (n *Node) SyncTimes() (histogram.Snapshot, bool) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	_, ok := n.store.(syncObservable)
	return n.syncTimes.Snapshot(), ok
}

type syncObservable interface{ ObserveSyncs(func(time.Duration)) }

func (n *Node) observeSyncs() {
	if store, ok := n.store.(syncObservable); ok {
		store.ObserveSyncs(n.syncTimes.Observe)
	}
}

// WriteWait is how long the volume's current write has taken so far, or 0. It reveals a disk that hangs without an error.
func (n *Node) WriteWait() time.Duration {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if store, ok := n.store.(interface{ WriteWait() time.Duration }); ok && n.lost == nil {
		return store.WriteWait()
	}
	return 0
}
