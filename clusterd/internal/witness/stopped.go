package witness

import (
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// A --stop makes a copy writable and leaves its source writable too. The source only sees its mirror unregister, so the
// site that stopped says so in its entry.

// stopWatch is what was found in one image.
type stopWatch struct {
	image *image.Image
	topic string
}

// findStop looks for a topic that a stop has made writable here, and that the other site does not mirror.
func (l *loop) findStop(ctx context.Context, peer core.MirrorKey) error {
	if img := l.Site.Newest(); img != l.stop.image {
		found, alone := stopWatch{image: img}, map[core.TopicID]bool{}
		for id, m := range img.Mirrors {
			if m.Mirror != l.Mirror || m.State != image.MirrorStopped {
				continue
			}
			if t, writable, followed := LeftoverOf(img, id, func(key core.MirrorKey) bool { return key == peer }); writable && !followed && !core.IsOldCopy(t.Name) {
				alone[id] = true
			}
		}
		if len(alone) > 0 {
			own, err := shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), mirror.DescribeBriefly{})
			if err != nil {
				return fmt.Errorf("this site's controller cannot read its own state (%w)", err)
			}
			if i := slices.IndexFunc(own.Mirror.Topics, func(t mirror.TopicDescription) bool { return alone[t.Topic] && t.Verb == mirror.VerbStop }); i >= 0 {
				found.topic = own.Mirror.Topics[i].Name
			}
		}
		l.stop = found
	}
	return nil
}

// hasStoppedTopic reports whether the site is a standby that has made a topic writable.
func (l *loop) hasStoppedTopic() bool {
	img := l.Site.Newest()
	for id := range img.Mirrors {
		if orders.IsStoppedAtStandby(img, id, l.Mirror) {
			return stoppedTopicAwaitsBeat
		}
	}
	return false
}

// selectsAllGates reports whether the source has confirmed the mirror, and waits for it on no topic that it leaves out.
func (b observation) selectsAllGates() bool {
	return b.mirror.Heard && b.peer.Source.Patterns == b.mirror.Patterns && b.peer.Source.Unselected == ""
}

// unknownGate names a topic that the source waits for and this site may have forgotten in a restore, or returns "".
// If this run has known all of them, a restored source has the gate from its backup, and the topic has left the pair (C18).
func (l *loop) unknownGate(b observation) string {
	h := &l.history
	if h.knowsGates = h.knowsGates || b.selectsAllGates(); h.knowsGates && b.peer.History.Behind {
		return ""
	}
	return b.peer.Source.Unselected
}

// watchRestoredStop keeps a restored standby from accepting writes to its stopped topics, until its source has shown that
// the pair has not protected one again since the backup (V21).
func (l *loop) watchRestoredStop(b observation) {
	stillStopped := b.selectsAllGates() && !b.mirror.SelectsStopped
	doubtful := l.stop.topic != "" && !b.mirror.Alone && !b.mirror.Empty && !stillStopped && restoredStopIsDoubted
	restored := l.view(b).Restored(b.mirror.ClaimedMs, false) || b.own.Destination.StopMayBeUndone && doubtedStopOutlastsRestart
	l.locked(func() { l.stopMayBeUndone = doubtful && (l.stopMayBeUndone || restored) })
}

// hasUndoneStop reports whether a restored standby has learned that the pair selects one of its stopped topics again. A
// takeover would open that topic without the records that the source has acknowledged since.
func (l *loop) hasUndoneStop(b observation) (undone bool) {
	l.locked(func() { undone = l.stopMayBeUndone && b.mirror.SelectsStopped && undoneStopBlocksTakeover })
	return undone
}

// observeStop completes an observation with the stopped topic.
func (l *loop) observeStop(b *observation) {
	b.next.Destination.Stopped = l.stop.topic
	l.locked(func() { b.next.Destination.StopMayBeUndone = l.stopMayBeUndone })
	if l.stop.topic != "" && b.mirror.Empty && !b.mirror.Alone {
		// No gate would close the source's service listener, so a takeover would not open this site's (V19).
		b.next.Destination.Problem = fmt.Sprintf("topic %q was stopped, and the mirror has no other: run clusterctl mirrors --pair, or create a topic at the writer", l.stop.topic)
		b.next.History.TakesOver = false
	}
}
