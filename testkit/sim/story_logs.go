package sim

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// appLog is a topic of a story, with everything that was sent to it.
type appLog struct {
	*story
	name string
	id   core.TopicID
	sent []*appRecord
}

type appRecord struct {
	partition  int32
	key, value string
	offset     int64 // -1 until it is acknowledged
	mayMove    bool  // the operator gave it up, so it may be in quarantine instead of the log
}

func (r *appRecord) is(stored batch.Record) bool {
	return stored.Offset == r.offset && string(stored.Key) == r.key && string(stored.Value) == r.value
}

func (l *appLog) partition(index int32) core.PartitionID {
	return core.PartitionID{Topic: l.id, Index: index}
}

// write starts a producer that ends before the final checks.
func (l *appLog) write() {
	c := newClient(l.world.newHost(l.name), l.east)
	pause := logUniform(c.random, 100*ms, sec)
	l.writing++
	c.Go(func() {
		for ; !l.stopped; c.sleep(within(c.random, ms, pause)) {
			l.writeOne(c)
		}
		l.writing--
	})
}

// writeOne sends a new record once, and reports whether it was acknowledged.
func (l *appLog) writeOne(c *client) bool {
	w, ctx := l.world, context.Background()
	id, leader, err := c.locate(ctx, l.name, c.random.Int32N(storyPartitions))
	if err != nil {
		return false
	}
	r := &appRecord{partition: id.Index, key: itoa(c.random.Int64N(8)), value: fmt.Sprint(l.name, len(l.sent)), offset: -1}
	record := batch.Record{Timestamp: c.target.wall(), Key: []byte(r.key), Value: []byte(r.value)}
	l.sent = append(l.sent, r)
	response, err := produceRequest(id, -1, 5*sec, batch.Build(noProducer, []batch.Record{record})).RequestWith(ctx, leader)
	if err != nil || response.Topics[0].Partitions[0].ErrorCode != 0 {
		return false
	}
	got := response.Topics[0].Partitions[0]
	r.offset = got.BaseOffset
	w.say("%s acks %s-%d@%d: %s=%s", c.target.id, l.name, id.Index, r.offset, r.key, r.value)
	w.oracle.counts.Acked++
	return true
}

// check waits until all replicas of both sites agree, then looks for every acknowledged record in each.
func (l *appLog) check() (unsettled string) {
	var copies [storyPartitions][][]batch.Record
	for index := range int32(storyPartitions) {
		id := l.partition(index)
		for _, s := range l.world.sites {
			p, known := s.proc.newest.Partition(id)
			if !known {
				return fmt.Sprintf("%s lacks %s", s.id, l.name)
			}
			for _, b := range p.Replicas {
				stored := records(s.onDisk(b, id)...)
				copies[index] = append(copies[index], stored)
				if got, want := stored, copies[index][0]; !reflect.DeepEqual(got, want) {
					return fmt.Sprintf("%s-%d at %s/broker-%d holds %.300s, another replica %.300s", l.name, index, s.id, b, fmt.Sprint(got), fmt.Sprint(want))
				}
			}
		}
	}
	for _, r := range l.sent {
		for _, stored := range copies[r.partition] {
			if r.offset >= 0 && !slices.ContainsFunc(stored, r.is) && (!r.mayMove || !slices.ContainsFunc(records(slices.Concat(l.east.quarantined, l.west.quarantined)...), r.is)) {
				l.world.found("I03", "the acknowledged record %s=%s at offset %d of %s-%d is lost", r.key, r.value, r.offset, l.name, r.partition)
			}
		}
	}
	return ""
}

func (l *appLog) commitRequest(group string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: l.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
}

// commitAtEast commits an offset of partition 0.
func (l *appLog) commitAtEast(group string, offset int64) {
	c, request := newClient(l.host, l.east), l.commitRequest(group, offset)
	l.until("a commit of "+group, func() bool {
		coordinator, ok := c.coordinator(group, 0)
		if !ok {
			return false
		}
		got, err := request.RequestWith(context.Background(), coordinator)
		return err == nil && got.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (l *appLog) committedAt(at *site, group string) (offset int64) {
	c := newClient(l.host, at)
	l.until("the offset of "+group, func() (ok bool) {
		offset, ok = c.committedOffset(group, l.name, 0)
		return ok
	})
	return offset
}
