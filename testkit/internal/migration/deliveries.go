package migration

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deliveries is what the consumer group has received, from either cluster.
type deliveries struct {
	times map[string]int  // by value
	next  map[int32]int64 // the offset that must come next, by partition
	moved map[int32]bool  // partitions that have given a record written after the cutover
}

// takeoverEpoch is the first leader epoch after the cutover.
const takeoverEpoch = 1024

func newDeliveries() deliveries {
	return deliveries{map[string]int{}, map[int32]int64{}, map[int32]bool{}}
}

// add counts a record, and fails unless it directly follows the previous one of its partition.
func (d deliveries) add(r *kgo.Record) error {
	want := d.next[r.Partition]
	if r.LeaderEpoch >= takeoverEpoch && !d.moved[r.Partition] {
		d.moved[r.Partition] = true
		want++ // the marker that ends mirroring takes an offset
	}
	d.next[r.Partition] = r.Offset + 1
	d.times[string(r.Value)]++
	if r.Offset != want {
		return fmt.Errorf("partition %d: the group continued at offset %d, want %d", r.Partition, r.Offset, want)
	}
	return nil
}

func (d deliveries) audit(produced int) (lost, reread int) {
	for n := range produced {
		if times := d.times[orderValue(n)]; times == 0 {
			lost++
		} else {
			reread += times - 1
		}
	}
	return lost, reread
}
