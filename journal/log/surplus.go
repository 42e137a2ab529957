package log

import (
	"errors"
	"io/fs"
	"time"
)

// Retention frees the segments of several minutes at once, and a recycled segment costs less than a new one. So a volume
// that had to make segments soon after it had deleted some keeps that many more the next time. They are the surplus.

const (
	surplusAge      = 10 * time.Minute // twice the default interval of retention
	surplusReserves = 4                // how many times the reserve must be free for any surplus
)

// surplus is guarded by the mutex of its spares.
type surplus struct {
	files   []spare // oldest first, and closed, so that their number does not count against the descriptor limit
	wanted  int
	deleted time.Time // when a freed segment was last deleted
}

// wantsMore reports whether to keep a freed segment.
func (s *surplus) wantsMore(now time.Time) bool {
	if len(s.files) < s.wanted {
		return true
	}
	s.deleted = now
	return false
}

// takeSurplus opens the newest surplus file. Without one, it notes that the caller has to make a segment.
func (s *spares) takeSurplus(now time.Time) (sp spare, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.surplus.files) - 1
	if last < 0 {
		if now.Sub(s.surplus.deleted) < surplusAge {
			s.surplus.wanted++
		}
		return spare{}, false
	}
	var err error
	sp = s.surplus.files[last]
	if sp.file, err = s.dir.Open(sp.name); err != nil {
		return spare{}, false // it stays listed until trimSurplus deletes it
	}
	s.surplus.files = s.surplus.files[:last]
	return sp, true
}

// trimSurplus deletes the surplus that was freed before a time, and leaves no more of it than the room beside it.
func (s *spares) trimSurplus(before time.Time, room int64) (err error) {
	for more := true; more && err == nil; {
		s.mu.Lock() // for one file at a time, because the writer needs it too
		files := s.surplus.files
		if more = len(files) > 0 && (files[0].leftovers.olderThan(before) || int64(len(files))*s.size > room); more {
			if err = s.dir.Remove(files[0].name); err == nil || errors.Is(err, fs.ErrNotExist) {
				room += s.size
				s.surplus.files, s.surplus.wanted = files[1:], max(s.surplus.wanted-1, 0)
				err = s.dir.SyncDir()
			}
		}
		s.mu.Unlock()
	}
	return err
}
