package witness

import (
	"fmt"
	"time"

	"lockstep/actors/core/image"
)

// A standby decides from both entries whether it has every acknowledged record, and whether its source has lost some (V8, V22).

const (
	restoredText  = "it was restored from a backup, and may lack acknowledged records until it has caught up with its source"
	displacedText = "its source was last mirrored by another copy of it, or it was restored from a backup, so it may lack acknowledged records"
	outdatedText  = "its source has not written to the witness since it acknowledged records alone: start that site, repair its connection, or run clusterctl mirrors --pair"
	shortLogText  = "it lacks records that its source has acknowledged, as after a restore of its disks"
)

// lacksAcknowledged compares a standby with what its source last wrote, which shows a restore even while the source is down.
func (l *loop) lacksAcknowledged(b observation) string {
	source, heard := b.peer.WitnessEntry, b.mirror.Heard
	if source.AdmitsAnotherCopy(l.pairing) {
		return displacedText
	}
	if b.outdated {
		return outdatedText
	}
	if name := l.unknownGate(b); name != "" {
		return fmt.Sprintf("its source waits for it on topic %q, which its patterns leave out: add the topic with clusterctl mirrors --pair --topics, or release it at the source", printable(name))
	}
	if l.hasUndoneStop(b) {
		return fmt.Sprintf("its backup has topic %q as stopped, and the pair has protected it again since: run clusterctl mirrors --pair", printable(l.stop.topic))
	}
	// A source that has responded has compared the logs, and the status of another node's partition can lag behind its entry.
	at := source.History.Committed
	if copied := l.Site.Newest().Mirrors[at.ID.Topic]; heard || copied.Mirror != l.Mirror || copied.State == image.MirrorStopped || copied.Deleted {
		return ""
	}
	if status, led := l.Site.LeaderStatus(at.ID); led && status.View != nil && status.View.IsLeader && status.View.LEO < at.End && shorterCopyStays {
		return shortLogText
	}
	return ""
}

// resumed reports whether the standby may rely on what its source confirmed before the restart.
func (l *loop) resumed() bool { return l.series.Resumed && (l.history.wasReady || !resumeOnlyIfReady) }

// takesOverAnyway reports whether a standby's only problems are its own restart and what the source has lost.
func (l *loop) takesOverAnyway(b observation) bool {
	return b.next.Destination.Problem != "" && (b.mirror.Unprotected == "" || b.mirror.SourceLost) && (b.mirror.Heard || l.resumed()) &&
		!b.next.Restored && b.lacks == "" && l.notACopy() == ""
}

// lostSource says why this site should take over from a source that has lost records, or returns "". The wait leaves
// time to start a source again that has only missed its disks.
func (l *loop) lostSource(b observation, wait time.Duration) string {
	h := &l.history
	// A source without its disks has no mirror, and so writes no beats. One that does may just have deleted the topic.
	lost := b.peer.History.Behind && !b.mirror.Alone || b.mirror.SourceLost && (b.mirror.Diverged || b.peer.History.Behind)
	switch {
	case b.mirror.SourceLost && l.env.Since(l.quietSince) >= wait:
	case !lost, !b.next.CopyIsReady():
		h.lostSince = time.Time{}
		return ""
	case h.lostSince.IsZero():
		h.lostSince = l.env.Now()
		return ""
	case l.env.Since(h.lostSince) < wait:
		return ""
	}
	return fmt.Sprintf("cluster %s has lost records or was restored from a backup, and this site has them all", l.peerID)
}

// measureSilence times the source by its feed while the mirror has no fetch to time it by.
func (l *loop) measureSilence(b *observation) {
	if b.mirror.Alone {
		l.aloneAt = l.env.Now()
	} else if b.mirror.Empty {
		// A mirror that follows nothing does not read the feed, so the source was not silent then.
		b.mirror.Silence = min(b.mirror.Silence, l.env.Since(l.aloneAt))
	}
	// A new run fetches nothing until the source has admitted it (C16), and only its first fetch can reveal a recent restore.
	notFetching := b.mirror.Empty && emptyMirrorHearsTheFeed || !b.mirror.Contacted && newRunHearsTheFeed
	if notFetching && l.Metadata != nil {
		b.mirror.Silence = min(b.mirror.Silence, l.Metadata.SinceLastRead())
		b.mirror.SinceEvidence = b.mirror.Silence
	}
}
