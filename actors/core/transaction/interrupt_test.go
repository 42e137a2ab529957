package transaction

import (
	"fmt"
	"testing"

	"lockstep/protocol/perr"
)

func TestInterruptedCommitIsNeverAcknowledged(t *testing.T) {
	topic := part(1, 0).Topic
	rejoin := AbortOpen{Topic: topic, AnyProducer: true}
	for name, c := range map[string]struct {
		meanwhile func(*world, producer)
		want      perr.Code
	}{
		"rejoin":             {func(w *world, _ producer) { w.do(rejoin) }, perr.ProducerFenced},
		"rejoin and restart": {func(w *world, _ producer) { w.do(rejoin); w.restart() }, perr.ProducerFenced},
		"restart and rejoin": {func(w *world, _ producer) { w.restart(); w.do(rejoin) }, perr.ProducerFenced},
		"already confirmed":  {func(w *world, _ producer) { w.settle(MarkerCommitted); w.do(rejoin) }, perr.None},
		"another topic":      {func(w *world, _ producer) { w.do(AbortOpen{Topic: part(2, 0).Topic, AnyProducer: true}) }, perr.None},
		"switchover":         {func(w *world, p producer) { w.do(AbortOpen{Topic: topic, Producers: []int64{p.pid}}) }, perr.None},
	} {
		for _, bump := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, bump %t", name, bump), func(t *testing.T) {
				w := newWorld(t)
				p := w.init("a")
				w.do(AddPartitions{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Partitions: []PartitionRecord{part(1, 0)}, Groups: []string{"g"}})
				w.do(EndTxn{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Commit: true, Bump: bump, Topics: fixedClasses{gated: true}})
				c.meanwhile(w, p)
				waiting := w.end(p, true, bump)
				var offsets EndOffsets
				for ; len(w.markers) > 0; w.settle(MarkerCommitted) {
					offsets, _ = w.markers[0].(EndOffsets)
				}
				if offsets.Group != "g" || offsets.Commit != (c.want == perr.None) {
					t.Errorf("the offsets end with %+v", offsets)
				}
				w.restart()
				if first, retry := w.code(waiting), w.code(w.end(p, true, bump)); first != c.want || retry != c.want {
					t.Errorf("EndTxn got %v and its retry %v, want %v", first, retry, c.want)
				}
				p = w.init("a")
				w.add(p, part(2, 0))
				next := w.end(p, true, bump)
				if w.settle(MarkerCommitted); w.code(next) != perr.None {
					t.Errorf("the next transaction got %v", w.code(next))
				}
			})
		}
	}
}
