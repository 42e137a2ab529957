package mirror

import "slices"

// unshare copies the per-partition slices that ev can write. A turn shares them with the state until then, so that a
// tick or a report about one partition does not copy the whole topic.
func (w *turn) unshare(ev Event) {
	records, measurements := true, true
	switch ev := ev.(type) {
	case ClaimConfirmed, ClaimNoted, CommandSent, StepDriven, StopOpenedHW, TopicStopped:
		return
	case TopicStopping:
		records, measurements = ev.ArmsAddition, false
	case PartitionArmed, PartitionGated, PartitionFenced, PartitionsFenced, PartitionRaised, PartitionReset, TombstonesChecked:
		measurements = false
	case ProgressReported, EvidenceReported:
		records = false
	default: // any other event may write both
	}
	if records && !w.ownsPartitions {
		w.t.Partitions, w.ownsPartitions = slices.Clone(w.t.Partitions), true
	}
	if measurements && !w.ownsLive {
		w.t.live, w.ownsLive = slices.Clone(w.t.live), true
	}
}

// endWith returns the outcome with a final event. Nothing reads the turn afterwards, so the event needs no copy.
func (w *turn) endWith(ev Event) outcome {
	w.out.Events = append(w.out.Events, ev)
	return w.out
}
