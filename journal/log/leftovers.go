package log

import (
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"lockstep/journal/vfs"
)

// Leftovers are bytes in a file that are not part of the log: what a recycled segment held before, or a torn group.
// They may be removed records. Sealed segments have none, because the writer zeroes the end of one that it leaves.

// wipeStep bounds how long acks wait for zeros.
const wipeStep = 1 << 20

// beforeOpen is the age of leftovers that Open finds.
var beforeOpen = time.Unix(0, 0)

// leftovers of a file end at an offset, which is 0 if it has none.
type leftovers struct {
	end   int64
	since time.Time
}

func (o leftovers) olderThan(t time.Time) bool { return o.end > 0 && o.since.Before(t) }

func (l *Log) findLeftovers() (err error) {
	l.w.leftovers, err = findLeftovers(l.w.active.file, l.w.off, l.w.active.size)
	for i := 0; i < len(l.spares.ready) && err == nil; i++ {
		sp := &l.spares.ready[i]
		sp.leftovers, err = findLeftovers(sp.file, Sector, sp.size)
	}
	return err
}

func findLeftovers(f vfs.File, from, size int64) (leftovers, error) {
	buffer := make([]byte, min(size, wipeStep))
	found := leftovers{since: beforeOpen}
	for off := from; off < size; off += wipeStep {
		n, err := f.ReadAt(buffer, off)
		if err != nil && !errors.Is(err, io.EOF) {
			return found, err
		}
		if !bytes.Equal(buffer[:n], zeros[:n]) {
			found.end = off + int64(n)
		}
	}
	return found, nil
}

// Wipe removes the leftovers from before a time. On a busy volume new groups overwrite them first, at no cost.
func (l *Log) Wipe(before time.Time) error {
	// A spare becomes the prepared and then the active segment, so this order misses none.
	return errors.Join(l.spares.trimSurplus(before, math.MaxInt64/2), l.spares.wipe(before), l.wipeActive(before))
}

func (l *Log) wipeActive(before time.Time) (err error) {
	for more := true; more && err == nil; {
		err = l.await(&Item{chore: func(w *writer) error {
			if more = w.leftovers.olderThan(before); !more {
				return nil
			}
			return w.wipeFrom(max(w.off, w.leftovers.end-wipeStep))
		}})
	}
	return err
}

func (l *Log) await(it *Item) error {
	done := make(chan error, 1)
	it.Done = func(err error) { done <- err }
	l.Submit(it)
	return <-done
}

func (w *writer) wipeFrom(off int64) error {
	end := w.leftovers.end
	if w.leftovers.end = off; off == w.off {
		w.leftovers.end = 0
	}
	if off >= end {
		return nil
	}
	return fill(w.active.file, off, end)
}

// wipe deletes spares, but zeroes the prepared segment, whose blocks the writer needs on a full disk.
func (s *spares) wipe(before time.Time) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.busy {
		s.wake.Wait()
	}
	s.ready = slices.DeleteFunc(s.ready, func(sp spare) bool {
		old := sp.leftovers.olderThan(before)
		if old {
			err = errors.Join(err, s.discard(sp))
		}
		return old
	})
	if s.number == 0 || !s.next.leftovers.olderThan(before) {
		return err
	}
	s.busy = true
	s.mu.Unlock()
	failed := fill(s.next.file, Sector, s.next.leftovers.end)
	s.mu.Lock()
	s.next.leftovers = leftovers{}
	if failed != nil {
		failed, s.number = errors.Join(failed, s.discard(s.next)), 0
	}
	s.busy = false
	s.wake.Broadcast()
	return errors.Join(err, failed)
}

func (s *spares) discard(sp spare) error {
	return errors.Join(sp.file.Close(), s.dir.Remove(sp.name), s.dir.SyncDir())
}

// Seal begins a new segment if n is the active one. It does nothing if the writer would then have no room for another,
// since a writer that waits for space could record no deletion.
func (l *Log) Seal(n uint64) error {
	if l.Waiting() > 0 || l.Free() < 2*l.o.segmentSize(n+2) {
		return nil
	}
	if err := l.wipeActive(time.Now()); err != nil {
		return err
	}
	return l.await(&Item{seal: n})
}

// FirstWrite is the time of the first group of segment n. It is zero if there is none, and in format 1.
func (l *Log) FirstWrite(n uint64) (wallMs int64, err error) {
	l.segMu.RLock()
	s := l.segments[n]
	if s != nil {
		s.readers.Add(1)
	}
	l.segMu.RUnlock()
	if s == nil {
		return 0, ErrMoved
	}
	defer s.readers.Done()
	if known := s.firstWrite.Load(); known != nil {
		return *known, nil
	}
	b := make([]byte, groupMaxLen)
	if _, err := s.file.ReadAt(b, Sector); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	g, _, ok := parseGroupHeader(b)
	if !ok || g.Segment != n {
		return 0, nil
	}
	s.firstWrite.Store(&g.WallMs)
	return g.WallMs, nil
}
