package log

import (
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// digests remembers the digest of large payloads, so that the volumes of a process, which get the
// very same bytes at the same time, hash a batch once (D11). Payloads are known by address. That is
// sound because nobody mutates or reuses bytes given to a journal, and because the cache holds the
// bytes: while an address is remembered, the collector cannot give it to another batch.
var digests = digestCache{known: map[digestKey]*digest{}}

const (
	digestMin   = 2 << 10  // below this, hashing is cheaper than looking
	digestBytes = 32 << 20 // most payload bytes the cache keeps alive
	// digestAge is far more than one volume lags behind another. Without it a quiet process would fill the cache for days.
	digestAge = 10 * time.Second
)

type digestKey struct {
	at *byte
	n  int
}

type digest struct {
	payload []byte
	claimed time.Time
	hashing atomic.Bool
	done    chan struct{} // closed when hash is set
	hash    Hash
	crcOnce sync.Once
	crc     uint32
}

type digestCache struct {
	mu    sync.Mutex
	known map[digestKey]*digest
	order []*digest // oldest first
	bytes int
}

// claim returns the digest's entry and whether the caller must compute it.
func (c *digestCache) claim(payload []byte) (d *digest, mine bool) {
	d = c.entry(payload)
	return d, !d.hashing.Swap(true)
}

func (c *digestCache) entry(payload []byte) *digest {
	key := digestKey{unsafe.SliceData(payload), len(payload)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.known[key]; d != nil {
		return d
	}
	d := &digest{payload: payload, claimed: time.Now(), done: make(chan struct{})}
	c.known[key] = d
	c.order = append(c.order, d)
	for c.bytes += len(payload); len(c.order) > 1 && (c.bytes > digestBytes || d.claimed.Sub(c.order[0].claimed) > digestAge); {
		oldest := c.order[0]
		c.order[0] = nil
		c.order = c.order[1:]
		c.bytes -= len(oldest.payload)
		delete(c.known, digestKey{unsafe.SliceData(oldest.payload), len(oldest.payload)})
	}
	return d
}

// ahead computes the digest if nobody has or is about to.
func (c *digestCache) ahead(payload []byte) {
	if len(payload) < digestMin {
		return
	}
	if d, mine := c.claim(payload); mine {
		d.compute()
	}
}

// of computes the digest, or waits for whoever does.
func (c *digestCache) of(payload []byte) Hash {
	if len(payload) < digestMin {
		return sha256.Sum256(payload)
	}
	d, mine := c.claim(payload)
	if mine {
		d.compute()
	} else {
		<-d.done
	}
	return d.hash
}

// Digest returns what the hash chain takes of a payload. The bytes must never change afterwards.
func Digest(payload []byte) Hash { return digests.of(payload) }

// AdoptDigest saves this process from hashing a payload. The caller vouches that hash is the Digest of the same bytes
// in another process: a wrong one breaks the chain of every volume that stores them.
func AdoptDigest(payload []byte, hash Hash) {
	if d, mine := digests.claim(payload); mine {
		d.hash = hash
		close(d.done)
	}
}

func (d *digest) compute() {
	d.hash = sha256.Sum256(d.payload)
	close(d.done)
}

// hasher computes digests while the writer waits for the disk. It and the writers of all volumes share
// the work: whoever comes to a payload first does it.
type hasher struct {
	mu      sync.Mutex
	wake    *sync.Cond
	queue   [][]byte
	closing bool
}

func (h *hasher) add(records []Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range records {
		if p := records[i].Entry.Payload; len(p) >= digestMin {
			h.queue = append(h.queue, p)
		}
	}
	if len(h.queue) > 0 {
		h.wake.Signal()
	}
}

func (h *hasher) run() {
	for {
		h.mu.Lock()
		for len(h.queue) == 0 && !h.closing {
			h.wake.Wait()
		}
		todo, closing := h.queue, h.closing
		h.queue = nil
		h.mu.Unlock()
		if closing {
			return
		}
		for _, p := range todo {
			digests.ahead(p)
		}
	}
}

func (h *hasher) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closing = true
	h.wake.Signal()
}
