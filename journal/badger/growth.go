package badger

import (
	"fmt"
	"os"

	"lockstep/journal/internal/disk"
)

// The blocks reserved for Badger grow with use, so that a new volume is small. The budget covers the first
// memtable and then, well before that one is full, the next memtable and a table.
// It stays well ahead of use so that on a full disk the log, which can wait for space, stops before the index.
const (
	initialBudget = 12 << 20
	budgetFactor  = 4
	budgetStep    = 4 << 20
	// entryOverhead bounds what Badger adds to a key and value in a memtable's file.
	entryOverhead = 64
	// bytesPerFrame estimates earlier use from the number of frames indexed before this open.
	bytesPerFrame = 256
)

func (r *room) budget() int64 {
	return (initialBudget + budgetFactor*(r.earlier+r.written)) / budgetStep * budgetStep
}

// reserve must precede each commit. It fails only if the commit could write to a page that has no block,
// which would kill the process.
func (r *room) reserve() error {
	budget := r.budget()
	if want := min(budget, r.bytes); r.allocated < want {
		switch err := takeBlocks(r.path(r.next-1), os.O_WRONLY, want); {
		case err == nil:
			r.allocated = want
		case r.written >= r.allocated:
			return fmt.Errorf("reserve %d MiB for the index in %s: %w; free space on that disk", want>>20, r.dir, err)
		}
	}
	if r.allocated == r.bytes && budget >= 2*r.bytes {
		r.keep()
	}
	return nil
}

func (c *change) commit() error {
	c.x.room.written += entryOverhead // the end-of-transaction marker
	if err := c.x.room.reserve(); err != nil {
		return err
	}
	disk.AwaitDescriptor() // the commit may start a memtable file, and Badger does not survive failing to
	return c.txn.Commit()
}
