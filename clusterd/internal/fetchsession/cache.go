package fetchsession

import (
	"container/list"
	"math/rand/v2"
	"sync"
	"time"

	"lockstep/actors/core/access"
	"lockstep/actors/shell"
)

const (
	// A partition takes about 250 bytes.
	maxSessionPartitions = 20_000
	maxCachePartitions   = 1 << 17
	// evictionAge is the idle time after which any session may be evicted, and the age after which a larger one may
	// replace it.
	evictionAge = 2 * time.Minute
)

// Cache holds the sessions of one broker. Some clients leak a session with every fetch, so unused ones are evicted first.
// A client that finds no room uses full fetches (compat-F07).
type Cache struct {
	env   shell.Env
	now   func() time.Time
	slots int

	mu         sync.Mutex
	byID       map[int32]*entry
	unused     list.List // of *entry: never continued, oldest first
	used       list.List // of *entry: least recently used first
	partitions int
	evicted    int64
}

type entry struct {
	session          *session
	queue            *list.List
	element          *list.Element
	partitions       int
	opened, lastUsed time.Time
}

// NewCache returns a cache for at most slots sessions.
func NewCache(env shell.Env, slots int) *Cache {
	return &Cache{env: env, now: env.Now, slots: slots, byID: map[int32]*entry{}}
}

// Counts are the current size of a cache and its evictions so far.
type Counts struct{ Sessions, Partitions, Evicted int64 }

// Counts returns the cache's metrics.
func (c *Cache) Counts() Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Counts{int64(len(c.byID)), int64(c.partitions), c.evicted}
}

// find hides the sessions of other principals.
func (c *Cache) find(id int32, owner access.Principal) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.byID[id]; e != nil && e.session.owner == owner {
		return e.session
	}
	return nil
}

// open stores a session and returns its new id, or 0 if there is no room.
func (c *Cache) open(s *session) int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	size, now := len(s.partitions), c.now()
	if size > maxSessionPartitions {
		return 0
	}
	for len(c.byID) >= c.slots || c.partitions+size > maxCachePartitions {
		victim := c.victim(size, now)
		if victim == nil {
			return 0
		}
		c.remove(victim)
		c.evicted++
	}
	for s.id == 0 || c.byID[s.id] != nil {
		s.id = rand.New(c.env).Int32()
	}
	e := &entry{session: s, queue: &c.unused, partitions: size, opened: now, lastUsed: now}
	e.element, c.byID[s.id] = c.unused.PushBack(e), e
	c.partitions += size
	return s.id
}

// victim prefers an idle session, then one that was never continued, then the smallest old one below size partitions.
func (c *Cache) victim(size int, now time.Time) (smallest *entry) {
	if oldest := c.used.Front(); oldest != nil && now.Sub(oldest.Value.(*entry).lastUsed) > evictionAge {
		return oldest.Value.(*entry)
	}
	if oldest := c.unused.Front(); oldest != nil {
		return oldest.Value.(*entry)
	}
	for element := c.used.Front(); element != nil; element = element.Next() {
		if e := element.Value.(*entry); e.partitions < size && now.Sub(e.opened) > evictionAge {
			smallest, size = e, e.partitions
		}
	}
	return smallest
}

// touch records a use of a session and its new size. It returns false if the session is gone or no longer fits.
func (c *Cache) touch(s *session, size int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byID[s.id]
	if e == nil || e.session != s || size > maxSessionPartitions || c.partitions+size-e.partitions > maxCachePartitions {
		return false
	}
	c.partitions += size - e.partitions
	e.queue.Remove(e.element)
	e.queue, e.element, e.partitions, e.lastUsed = &c.used, c.used.PushBack(e), size, c.now()
	return true
}

func (c *Cache) close(s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.byID[s.id]; e != nil {
		c.remove(e)
	}
}

func (c *Cache) remove(e *entry) {
	e.queue.Remove(e.element)
	delete(c.byID, e.session.id)
	c.partitions -= e.partitions
}
