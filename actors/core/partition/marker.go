package partition

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/protocol/batch"
	"lockstep/protocol/perr"
)

// writeMarker appends the end of a transaction and waits until it is committed.
func (d *decision) writeMarker(c WriteMarker) {
	s := &d.s
	refuse := func(code perr.Code, text string) { d.late(MarkerWritten{Ref: c.Ref, Code: code, Text: text}) }
	switch {
	case !s.leading() || c.Epoch != s.epoch:
		refuse(perr.NotLeaderOrFollower, "")
		return
	case s.role == Stopping:
		refuse(perr.NotLeaderOrFollower, "the topic is becoming writable")
		return
	case s.lowering != loweringDone:
		refuse(perr.NotLeaderOrFollower, loweringText)
		return
	}
	if code, text := d.admitMarker(c); code != 0 {
		refuse(code, text)
		return
	}
	if c.OnlyInherited && !s.inherited(c.ProducerID) && ownTransactionIsNoOrphan {
		refuse(perr.InvalidTxnState, fmt.Sprintf("the coordinator of producer %d ends its transaction", c.ProducerID))
		return
	}
	closed, why := s.closedForMarkers()
	offset := s.leo
	if p := s.visible(d.was.producers[c.ProducerID]); len(p) > 0 {
		newest := p[len(p)-1]
		switch {
		case c.ProducerEpoch < newest.Epoch:
			refuse(perr.InvalidProducerEpoch, fmt.Sprintf("producer %d has epoch %d, newer than the marker's epoch %d", c.ProducerID, newest.Epoch, c.ProducerEpoch))
			return
		case c.UnlessWrittenFrom > 0 && newest.End >= c.UnlessWrittenFrom && orphanMarkerSparesLaterBatches:
			refuse(perr.InvalidTxnState, fmt.Sprintf("producer %d has written since its transaction was found to have no coordinator", c.ProducerID))
			return
		case newest.Marker && newest.Epoch == c.ProducerEpoch && s.hasNoteOf(c) && markersAreIdempotent:
			offset = newest.Base // it has ended: this is the answer that was not heard
		}
	}
	switch open := s.txns.openOf(c.ProducerID) >= 0; {
	case offset != s.leo && (offset < s.hw || s.role != Writable || !s.fence.Final):
	case offset != s.leo, open && closed:
		refuse(perr.ReadOnlyTopic, why)
		return
	case c.FromCoordinator && !c.Inherited && s.inherited(c.ProducerID):
		// The writes have been at another cluster since, which may have decided otherwise. The inherited record ends it.
		d.late(MarkerWritten{Ref: c.Ref})
		return
	case !open && (closed || s.fence.Number != 0):
		// No client writes here, so there is nothing to end and nobody to fence; and LEO must be final (C8).
		d.late(MarkerWritten{Ref: c.Ref})
		return
	}
	if offset == s.leo {
		d.writeDeferredReset()
		offset = s.leo
		d.extend(batch.EndTxnWithNote(d.now.Wall, c.ProducerID, c.ProducerEpoch, batch.Marker{Commit: c.Commit, CoordinatorEpoch: c.CoordinatorEpoch}, c.Note))
		d.report()
		d.publish()
		d.wake()
	}
	d.emit(ProduceParked{Ref: c.Ref, Wait: Wait{Base: offset, Marker: true}})
	d.tell(highwater.AwaitCommit{Ref: c.Ref, Epoch: s.epoch, Offset: offset + 1, Base: offset})
}

// failMarkers ends the waits of markers, which have no deadline. The mirror that has taken over may confirm nothing more, so
// their coordinators send the producers to the new writer.
func (d *decision) failMarkers(fence Fence) {
	refs := slices.DeleteFunc(slices.Sorted(maps.Keys(d.was.waits)), func(ref core.RequestID) bool { return !d.was.waits[ref].Marker })
	if len(refs) == 0 {
		return
	}
	d.emit(WaitsEnded{Refs: refs})
	for _, ref := range refs {
		d.late(MarkerWritten{Ref: ref, Code: perr.ReadOnlyTopic, Text: fence.Text})
	}
}

// hasNoteOf reports whether the log has what a marker carries. Older clients keep one epoch for many transactions, so
// the previous marker alone does not show that (X4).
func (s *State) hasNoteOf(c WriteMarker) bool {
	note, _ := s.newestNote(c.ProducerID)
	return c.Note == nil || note.Number >= c.Note.Number && note.Outcome != Undecided || !markerRepeatsByNumber
}

// closedForMarkers: only another cluster writes to the topic. A fence alone is passed, until the writes have moved.
func (s *State) closedForMarkers() (closed bool, why string) {
	switch {
	case s.role != Writable && mirrorsAreReadOnly:
		return true, "the topic is mirrored by " + string(s.mirror) + ": it is read-only, so produce to the source cluster"
	case s.fence.Number != 0 && (s.fence.Final || !markersPassTheFence):
		return true, s.fence.Text
	default:
		return false, ""
	}
}

// extend puts a batch of our own at the end of the log.
func (d *decision) extend(b batch.Batch) {
	b = b.Stamped(int64(d.s.leo), int32(d.s.epoch))
	d.append(b)
	d.push(b)
}

// describeProducers lists what is known of producers after the resets of the log.
func (s *State) describeProducers() []DescribedProducer {
	var list []DescribedProducer
	for _, id := range slices.Sorted(maps.Keys(s.producers)) {
		p := s.visible(s.producers[id])
		if s.inherited(id) {
			p = s.producers[id] // tools and Flink find hanging transactions here (X15)
		}
		if len(p) == 0 {
			continue
		}
		out := DescribedProducer{ProducerID: id, Epoch: p[len(p)-1].Epoch, LastSequence: -1, LastTimestamp: -1, CoordinatorEpoch: -1, TxnStart: core.Unknown}
		for _, b := range p {
			out.LastTimestamp = max(out.LastTimestamp, b.At)
			switch {
			case b.Marker:
				out.CoordinatorEpoch = b.Coordinator
			case b.Epoch == out.Epoch:
				out.LastSequence = b.Last
			}
		}
		if at := s.txns.openOf(id); at >= 0 {
			out.TxnStart = s.txns.Open[at].First
		}
		list = append(list, out)
	}
	return list
}
