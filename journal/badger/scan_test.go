package badger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"lockstep/journal"
)

func TestCollectAgreesWithTheWriteTransaction(t *testing.T) {
	x, rng := openIndex(t), rand.New(rand.NewPCG(1, 2))
	c := &change{x: x, txn: x.db.NewTransaction(true)}
	defer func() { c.txn.Discard() }()
	for step := range 2000 {
		stream := []journal.Stream{"p/1", "p/10"}[rng.IntN(2)]
		var err error
		switch k, op := key('e', stream, rng.Uint64N(12)), rng.IntN(20); {
		case op < 2: // a full transaction continues in a new one, or the next group begins
			err = c.commit()
			c.txn = x.db.NewTransaction(true)
			if op == 0 {
				c.pending = pendingWrites{}
			}
		case op < 9:
			err = c.del(k)
		default:
			err = c.set(k, fmt.Append(nil, step))
		}
		from, to := rng.Uint64N(6), rng.Uint64N(13)
		var want []pair
		for n := from; n < to; n++ {
			v, getErr := c.get(key('e', stream, n))
			if err = errors.Join(err, getErr); v != nil {
				want = append(want, pair{key('e', stream, n), v})
			}
		}
		got, scanErr := c.collect(prefix('e', stream), key('e', stream, from), key('e', stream, to))
		if err = errors.Join(err, scanErr); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("step %d: got %q, %v; want %q", step, got, err, want)
		}
	}
}
