package migration

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDeliveriesDetectSkipsAndRewinds(t *testing.T) {
	for _, c := range []struct {
		offsets      []int
		lost, reread int
		jumps        bool
	}{
		{[]int{0, 1, 2}, 0, 0, false},
		{[]int{0, 1}, 1, 0, false},
		{[]int{0, 2}, 1, 0, true},
		{[]int{0, 1, 0, 1, 2}, 0, 2, true},
	} {
		d := newDeliveries()
		var err error
		for _, offset := range c.offsets {
			err = errors.Join(err, d.add(&kgo.Record{Offset: int64(offset), Value: []byte(orderValue(offset))}))
		}
		if lost, reread := d.audit(3); lost != c.lost || reread != c.reread || (err != nil) != c.jumps {
			t.Errorf("%d lost, %d re-read, error %v; want %+v", lost, reread, err, c)
		}
	}
}
