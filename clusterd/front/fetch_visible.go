package front

import (
	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/journal"
	"lockstep/protocol/batch"
)

// Mirrors are given a log as it is stored. Consumers are given neither private batches nor the notes in markers, which
// some clients hand to the application. Nor are they given batches without records, on which some loop or crash.

// mirrorFetchVersion is the first Fetch that only mirrors send.
const mirrorFetchVersion = 19

// One fetch reads on behind batches that it leaves out at most skipReads times, and at least skipBytes each time.
const (
	skipReads = 64
	skipBytes = 64 << 10
)

func (a *answer) forMirror() bool { return a.req.Version >= mirrorFetchVersion }

// shownView is view with the HW and LSO that this reader is told. They are not lowered below its offset, because some
// clients find the end by comparing the two.
func (a *answer) shownView(replica *broker.Replica, view *partition.View, from core.Offset) partition.View {
	shown := *view
	if !a.forMirror() {
		shown.HW = max(replica.ConsumerEnd(view, view.HW), min(from, view.HW))
		shown.LSO = max(replica.ConsumerEnd(view, view.LSO), min(from, view.LSO))
	}
	return shown
}

// batches reads from an offset on; deleted says that the log begins above it by now. A consumer gets an empty batch only
// where no record follows, for there is no other way to the end.
func (a *answer) batches(replica *broker.Replica, from, below core.Offset, room int) (list []journal.StoredBatch, deleted bool, err error) {
	for n := 0; ; n++ {
		list, err = a.readOrTake(logRange{replica, from, room}, below)
		if err != nil || len(list) == 0 {
			return list, false, err
		}
		if list[0].Base > from && n == 0 {
			return nil, true, nil
		}
		list[0] = fromOn(list[0], from)
		if a.forMirror() {
			return list, false, nil
		}
		last := list[len(list)-1]
		if list = forConsumers(list); len(list) > 0 {
			return list, false, nil
		}
		if last.Last+1 >= below || n == skipReads {
			last.Bytes = batch.Nothing(int64(last.Base), int64(last.Last), int32(last.Epoch)).Bytes
			return append(list, last), false, nil
		}
		from, room = last.Last+1, max(room, skipBytes)
	}
}

// forConsumers filters a list in place.
func forConsumers(list []journal.StoredBatch) []journal.StoredBatch {
	kept := list[:0]
	for _, stored := range list {
		b, _, err := batch.Parse(stored.Bytes)
		if err == nil && b.Records == 0 || b.IsPrivate() {
			continue
		}
		if b.IsControl() {
			stored.Bytes = b.WithoutNote().Bytes
		}
		kept = append(kept, stored)
	}
	return kept
}

// findVisible is Replica.FindTimestamp among the batches below bound that consumers are given.
func findVisible(r *broker.Replica, from, bound core.Offset, ts int64) (journal.StoredBatch, bool, error) {
	for {
		stored, ok, err := r.FindTimestamp(from, ts)
		if ok = ok && stored.Base < bound; !ok || !headerOf(stored).IsPrivate() {
			return stored, ok, err
		}
		from = stored.Last + 1
	}
}
