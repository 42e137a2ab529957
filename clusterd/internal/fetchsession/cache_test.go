package fetchsession

import (
	"math"
	"testing"
	"time"

	"lockstep/actors/shell"
)

// TestWhoMakesRoom in the cache, and who is refused.
func TestWhoMakesRoom(t *testing.T) {
	now := time.Unix(0, 0)
	c := NewCache(shell.Env{}, 2)
	c.now = func() time.Time { return now }
	open := func(n int) *session {
		s := newSession(true, "", nil)
		s.partitions = make([]*Partition, n)
		c.open(s)
		return s
	}
	small, large := open(1), open(3)
	c.touch(small, 1)
	c.touch(large, 3)
	if s := open(2); s.id != 0 {
		t.Error("young sessions that are in use made room")
	}
	now = now.Add(evictionAge + time.Second)
	c.touch(small, 1)
	c.touch(large, 3)
	if s := open(1); s.id != 0 {
		t.Error("a session as small as the new one made room")
	}
	middle := open(2)
	if middle.id == 0 || c.find(small.id, "") != nil || c.find(large.id, "") == nil {
		t.Error("the smaller one that is no longer young makes room")
	}
	c.touch(middle, 2)
	now = now.Add(time.Second)
	c.touch(middle, 2)
	now = now.Add(evictionAge)
	if s := open(1); s.id == 0 || c.find(large.id, "") != nil {
		t.Error("the idle one makes room, however large")
	}
	if c.touch(large, 4) || c.touch(middle, maxSessionPartitions+1) {
		t.Error("a session that is gone, or grew too large, goes on")
	}
	if s := open(maxSessionPartitions + 1); s.id != 0 {
		t.Error("too large, and kept")
	}
	if n := c.Counts(); n.Sessions != 2 || n.Partitions != 3 {
		t.Errorf("%+v", n)
	}
	wide := NewCache(shell.Env{}, math.MaxInt32)
	for range 20 {
		s := newSession(true, "", nil)
		s.partitions = make([]*Partition, maxSessionPartitions)
		wide.touch(s, len(s.partitions))
		if wide.open(s) != 0 {
			wide.touch(s, len(s.partitions))
		}
	}
	if n := wide.Counts(); n.Partitions > maxCachePartitions || n.Sessions != maxCachePartitions/maxSessionPartitions {
		t.Errorf("%+v", n)
	}
	if none := NewCache(shell.Env{}, 0); none.open(newSession(true, "", []*Partition{{}})) != 0 {
		t.Error("no slots, and a session")
	}
}
