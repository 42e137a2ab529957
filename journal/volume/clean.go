package volume

import (
	"errors"
	"slices"

	"lockstep/journal"
	"lockstep/journal/log"
)

// cleanBelow is the live share of a segment, in percent, at which copying the rest is worth it.
const cleanBelow = 25

// copiesPerStep is small because the log writer looks up and indexes each copy itself, and acks wait meanwhile.
const copiesPerStep = 100

// Clean gives back the space of segments that hold nothing any more, and of those that hold little,
// whose live entries it copies to the head of the log first. Streams keep their order; the place of an
// entry is the only thing that changes. One at a time; safe beside everything else.
func (v *Volume) Clean() error {
	v.cleaning.Lock()
	defer v.cleaning.Unlock()
	if err := v.Err(); err != nil {
		return err
	}
	numbers, active := v.log.Segments()
	// Everything in a sealed segment was taken before the switch: only now does its usage say so.
	if err := v.behind.drain(); err != nil {
		return err
	}
	oldest, dropped := true, v.dropped.Swap(0)
	for _, n := range numbers {
		if n == active {
			break
		}
		u := v.index.Usage(n)
		if u.Live*100 > v.log.SegmentBytes(n)*cleanBelow {
			oldest = false
			continue
		}
		freed, err := v.recycle(n, oldest)
		if err != nil {
			return err
		}
		oldest = oldest && freed > 0
		dropped -= freed
	}
	return v.reclaim(dropped)
}

// copyLive appends what segment n still holds to the head of the log. The writer asks again, just
// before it writes, whether a copy is live: a truncation may have come in between.
func (v *Volume) copyLive(n uint64, oldest bool) error {
	// Most of the segment is dead and often not cached. A skim could miss a frame with a damaged header, so the
	// index must agree that nothing is left.
	if frames := v.log.SkimLargeFrames(n); len(frames) > 0 {
		err := v.copyFrames(n, oldest, func(visit func([]log.Record) error) error { return visit(frames) }, func(r *log.Record) ([]byte, error) {
			whole, err := v.log.Read(r.Pos)
			return whole.Entry.Payload, err
		})
		if err = errors.Join(err, v.behind.drain()); err != nil || v.index.Usage(n).Live == 0 {
			return err
		}
	}
	return v.copyFrames(n, oldest, func(visit func([]log.Record) error) error {
		return v.log.ScanFrames(n, func(_ *log.GroupHeader, found []log.Record) error { return visit(found) })
	}, func(r *log.Record) ([]byte, error) { return slices.Clone(r.Entry.Payload), nil })
}

// copyFrames copies the live ones among the frames that walk visits. payload returns verified bytes that it may keep.
func (v *Volume) copyFrames(n uint64, oldest bool, walk func(visit func([]log.Record) error) error, payload func(*log.Record) ([]byte, error)) error {
	// A step that does not fit wastes the end of the active segment, so small segments take small steps.
	step := int(min(max(v.log.SegmentBytes(n)/16, 16<<10), 1<<20))
	durable := make(chan error, 1)
	var records []log.Record
	bytes, waiting := 0, 0
	flush := func() {
		if len(records) == 0 {
			return
		}
		v.log.Submit(&log.Item{Records: records, Done: func(err error) { durable <- err }})
		records, bytes = nil, 0
		waiting++
	}
	settle := func(leave int) (err error) {
		for ; waiting > leave; waiting-- {
			err = errors.Join(err, <-durable)
		}
		return err
	}
	err := walk(func(found []log.Record) error {
		for i := range found {
			r := found[i]
			live, err := v.index.Live(&r, oldest)
			if err != nil {
				return err
			}
			if !live {
				continue
			}
			if r.Unindexed && v.awaitsSnapshot(n) {
				return errNeedsSnapshot
			}
			r.Copy = true
			r.Stream = journal.Stream(append([]byte(nil), r.Stream...))
			if r.Entry.Payload, err = payload(&r); err != nil {
				return err
			}
			records = append(records, r)
			if bytes += int(r.Pos.Length); bytes >= step || len(records) >= copiesPerStep {
				flush()
				if err := settle(0); err != nil {
					return err
				}
			}
		}
		return nil
	})
	flush()
	return errors.Join(err, settle(0))
}

// live is the writer's question about a copy. Everything before it has reached the index.
func (v *Volume) live(r *log.Record) bool {
	if v.behind.drain() != nil {
		return false
	}
	numbers, _ := v.log.Segments()
	live, err := v.index.Live(r, len(numbers) == 0 || r.Pos.Segment <= numbers[0])
	return err == nil && live
}
