package badger

import (
	"bytes"
	"slices"

	bdg "github.com/dgraph-io/badger/v4"
)

// keySuffixBytes is the size of the sequence number or offset that follows a stream's prefix.
const keySuffixBytes = 8

// pendingWrites are the writes of a change; a nil value is a deletion. They are grouped only when a scan needs them.
type pendingWrites struct {
	ungrouped []pair
	byPrefix  map[string]map[string][]byte
}

func (w *pendingWrites) add(k, v []byte) { w.ungrouped = append(w.ungrouped, pair{k, v}) }

// under returns the latest write to each key of a stream's prefix.
func (w *pendingWrites) under(prefix []byte) map[string][]byte {
	if w.byPrefix == nil {
		w.byPrefix = map[string]map[string][]byte{}
	}
	for _, p := range w.ungrouped {
		group := string(p.k[:max(0, len(p.k)-keySuffixBytes)])
		if w.byPrefix[group] == nil {
			w.byPrefix[group] = map[string][]byte{}
		}
		w.byPrefix[group][string(p.k)] = p.v
	}
	w.ungrouped = w.ungrouped[:0]
	return w.byPrefix[string(prefix)]
}

// collect returns, in order, the pairs of a stream's prefix between from (inclusive) and to (exclusive); nil is open.
//
// It merges the committed keys with the change's own writes. An iterator of the write transaction would do the same,
// but Badger sorts all pending writes for each one, which is quadratic when a group holds a snapshot of every partition.
func (c *change) collect(prefix, from, to []byte) ([]pair, error) {
	if from == nil {
		from = prefix
	}
	inRange := func(k []byte) bool { return bytes.Compare(k, from) >= 0 && (to == nil || bytes.Compare(k, to) < 0) }
	pending := c.pending.under(prefix)
	committed := c.x.db.NewTransaction(false)
	defer committed.Discard()
	it := committed.NewIterator(bdg.IteratorOptions{Prefix: prefix})
	defer it.Close()
	var pairs []pair
	for it.Seek(from); it.Valid() && inRange(it.Item().Key()); it.Next() {
		if _, replaced := pending[string(it.Item().Key())]; replaced {
			continue
		}
		v, err := it.Item().ValueCopy(nil)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, pair{it.Item().KeyCopy(nil), v})
	}
	for k, v := range pending {
		if v != nil && inRange([]byte(k)) {
			pairs = append(pairs, pair{[]byte(k), v})
		}
	}
	slices.SortFunc(pairs, func(a, b pair) int { return bytes.Compare(a.k, b.k) })
	return pairs, nil
}
