package badger

import (
	bdg "github.com/dgraph-io/badger/v4"

	"lockstep/journal"
	"lockstep/journal/log"
)

// Bounds returns the newest dropped sequence of s, the newest that a snapshot or drop covers, and the newest of all.
func (x *Index) Bounds(s journal.Stream) (dropped, covered, last journal.Seq) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if st := x.streams[s]; st != nil {
		return st.drop, st.snap, st.last
	}
	return 0, 0, 0
}

// Entries returns the positions of up to limit retained entries of s, including those of a ledger that a snapshot covers.
func (x *Index) Entries(s journal.Stream, from journal.Seq, limit int) (entries []log.Position, err error) {
	err = x.db.View(func(txn *bdg.Txn) error {
		it := txn.NewIterator(bdg.IteratorOptions{Prefix: prefix('e', s)})
		defer it.Close()
		for it.Seek(key('e', s, uint64(from))); it.Valid() && len(entries) < limit; it.Next() {
			if err := it.Item().Value(func(v []byte) error {
				e, err := decodeEvent(v)
				entries = append(entries, e.pos)
				return err
			}); err != nil {
				return err
			}
		}
		return nil
	})
	return entries, err
}
