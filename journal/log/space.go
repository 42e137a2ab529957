package log

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/journal"
	"lockstep/journal/vfs"
)

// space watches the room left on the volume. Segments in use have their blocks, so a write into one
// cannot meet a full disk: only new segments and the index can. Two marks, of Reserve:
//
//	below the whole   batches are not admitted
//	below a quarter   the ballast file is given up, so that control entries and deletes still fit
//
// Whoever else fills the disk is faster than any mark. Then a new segment has no room, and the writer waits for it:
// nothing is lost or refused that an actor has already decided, and it all goes on when space returns.
type space struct {
	reserve   int64
	ballast   atomic.Int64 // bytes the ballast file should have; 0 for none
	free      atomic.Int64
	mu        sync.Mutex
	held      bool // the ballast file exists
	heldBytes int64
	waits     atomic.Int64
	giveUp    atomic.Bool
}

const ballastName = "ballast"

func (s *space) open(l *Log) error {
	s.reserve = l.o.Reserve
	s.ballast.Store(l.o.ballastSize(l.w.active.header.Number))
	f, err := l.dir.OpenRead(ballastName)
	switch {
	case err == nil:
		s.held = true
		s.heldBytes, err = f.Size()
		err = errors.Join(err, f.Close())
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	}
	if err == nil {
		s.check(l)
	}
	return err
}

// check measures, and gives the ballast up when it is needed. It is called at open and at every segment
// switch.
func (s *space) check(l *Log) {
	free, err := l.dir.Free()
	if err != nil {
		return // the next write will say what is wrong
	}
	free += l.spares.bytes()
	s.free.Store(free)
	if free < s.reserve/4 {
		s.dropBallast(l.dir)
	}
}

// takeBallast writes or extends the ballast file; on any error it goes without.
func (s *space) takeBallast(dir vfs.FS) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size := s.ballast.Load()
	if s.heldBytes >= size {
		return
	}
	open := dir.Create
	if s.held {
		open = dir.Open
	}
	f, err := open(ballastName)
	if err != nil {
		return
	}
	_, err = preallocate(f, s.heldBytes, size)
	if err := errors.Join(err, f.Close()); err != nil {
		_ = dir.Remove(ballastName) // whatever was written of it is what the disk lacks
		s.held, s.heldBytes = false, 0
		return
	}
	s.held, s.heldBytes = true, size
}

// dropBallast gives the ballast file back and reports whether there was one.
func (s *space) dropBallast(dir vfs.FS) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.held {
		return false
	}
	s.held, s.heldBytes = false, 0
	return dir.Remove(ballastName) == nil
}

// CheckSpace measures the room left and takes the ballast when there is plenty; the volume calls it
// every second, off the writer's path.
func (l *Log) CheckSpace() {
	l.space.check(l)
	// The surplus does not count as free, so it has to go well before the volume is full.
	_ = l.spares.trimSurplus(time.Now().Add(-surplusAge), l.Free()-surplusReserves*l.space.reserve) // tried again at the next check
	if l.space.free.Load() > l.space.reserve+2*l.space.ballast.Load() {
		l.space.takeBallast(l.dir)
	}
}

// Free is the room left as last measured, spare segments included.
func (l *Log) Free() int64 { return l.space.free.Load() }

// Admit is nil while batches are welcome; see journal.Volume.
func (l *Log) Admit() error {
	if err := l.Err(); err != nil {
		return err
	}
	if l.space.free.Load() < l.space.reserve {
		return fmt.Errorf("%w: %s has %d MiB free and needs a reserve of %d MiB", journal.ErrFull, l.dir, l.space.free.Load()>>20, l.space.reserve>>20)
	}
	return nil
}

// Waiting is how many bytes the writer waits for because the disk has no room for a segment; 0: it does not.
func (l *Log) Waiting() int64 { return l.space.waits.Load() }

// StopWaiting makes a full disk fail the log from now on, as it does during Close.
func (l *Log) StopWaiting() { l.space.giveUp.Store(true) }

// roomAgain is how long the writer waits between two looks for the room of a new segment.
const roomAgain = 100 * time.Millisecond

// waitForRoom returns when size bytes are free; false when the log is closing meanwhile.
func (l *Log) waitForRoom(size int64) bool {
	l.space.waits.Store(size)
	defer l.space.waits.Store(0)
	for {
		l.space.check(l)
		time.Sleep(roomAgain)
		l.mu.Lock()
		closing := l.closing
		l.mu.Unlock()
		if closing || l.space.giveUp.Load() {
			return false
		}
		if free, err := l.dir.Free(); err != nil || free+l.spares.bytes() >= size {
			return true
		}
	}
}
