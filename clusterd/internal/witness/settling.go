package witness

import (
	"context"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// Metadata is the part of metasync.Node that the service uses.
type Metadata interface {
	HoldsChanges() bool
	HasWaitingChange() bool
	AwaitCompleteStandby(context.Context) error
	TrustSettings(context.Context) error
	NoteSettledSource(time.Time)
	SinceLastRead() time.Duration
}

// settling follows whether the standby has everything that this site acknowledged alone (V41). Registrations do not show
// that: admin changes travel apart from the records, and a topic is registered before its backlog has been copied.
type settling struct {
	began   bool
	subject subject
	owed    bool // the site has acted alone, and the standby has not confirmed since
	settled bool
	// settledFor is the site id of the standby that confirmed last, until the site is alone or the patterns change.
	settledFor string

	observedAt time.Time

	confirmed chan error // of the question in flight, if any
	cancel    context.CancelFunc
}

// subject is what a confirmation is about. A standby that runs anew may have lost its disks.
type subject struct{ patterns, run string }

func (s *settling) reset(owed bool) {
	if s.cancel != nil {
		s.cancel()
	}
	if owed {
		s.settledFor = ""
	}
	s.owed, s.settled, s.confirmed, s.cancel = s.owed || owed, false, nil, nil
}

// settle completes the site's claim as a source.
func (l *loop) settle(b *observation, key core.MirrorKey) {
	s, claim := &l.settling, &b.next.Source
	if l.Metadata == nil {
		return
	}
	// The time of the previous observation is known to precede this read of the witness.
	if b.peer.Source.IsSettled() && b.next.Trusts {
		l.Metadata.NoteSettledSource(s.observedAt)
	}
	s.observedAt = l.env.Now()
	if own := b.own.Source; !s.began && b.own.IsOf(l.pairing) {
		s.subject, s.owed, s.settled = subject{own.Patterns, b.own.AdmittedRun}, own.Alone, own.Settled && !own.Alone
		if own.IsSettled() || own.SettledBefore {
			s.settledFor = b.own.Peer
		}
	}
	alone, about := claim.Alone || !hasSyncPattern(l.Site.Newest(), key), subject{claim.Patterns, b.next.AdmittedRun}
	if about.patterns != s.subject.patterns {
		s.settledFor = ""
	}
	if alone || about != s.subject {
		s.reset(alone)
	}
	if s.began, s.subject = true, about; alone {
		return
	}
	select {
	case err := <-s.confirmed:
		s.reset(false)
		s.owed, s.settled = s.owed && err != nil, err == nil
	default:
	}
	if s.settled {
		s.settledFor = b.next.Peer
	}
	claim.SettledBefore = !s.settled && s.settledFor != "" && s.settledFor == b.next.Peer
	if claim.Settled = s.settled; s.settled || !l.Metadata.HoldsChanges() {
		return
	}
	if s.owed && !l.history.keepsClaim() && aloneUntilConfirmed {
		claim.Alone, claim.Problem = true, "the standby has not confirmed that it has caught up with the topics and admin changes: if this lasts, see --describe there"
	}
	if s.confirmed == nil {
		l.askStandby()
	}
}

func (l *loop) askStandby() {
	ctx, cancel := context.WithCancel(l.ctx)
	confirmed := make(chan error, 1)
	l.settling.confirmed, l.settling.cancel = confirmed, cancel
	l.env.Go(func() {
		err := l.Metadata.AwaitCompleteStandby(ctx)
		if confirmed <- err; err == nil {
			shell.Signal(l.wake)
		}
	})
}

// beforeActing runs once the witness has allowed a decision.
func (l *loop) beforeActing(kind decision, peer orders.WitnessEntry) {
	if kind == release {
		l.settling.reset(true) // the mirror may be SYNC again before the next beat
		return
	}
	// A restored source cannot become settled again after a restart of this site, which copies nothing from it (V45).
	current := peer.Source.Settled || peer.Source.SettledBefore && l.series.Resumed || peer.History.Behind
	if l.Metadata == nil || !current || peer.Source.Alone {
		return
	}
	ctx, cancel := l.env.WithTimeout(l.ctx, storeTimeout)
	defer cancel()
	if err := l.Metadata.TrustSettings(ctx); err != nil {
		l.Log.Warn("retention and compaction may be suspended after this failover", "mirror", string(l.Mirror), "error", err)
	}
}

// armEmptyPartitions counts as armed the partitions that have no record here. A failover takes over new topics and
// partitions before they are armed (V43), and an empty log has nothing to give up.
func (t *term) armEmptyPartitions(remote []messages.DescribeClusterMirrorsResponseMirror) {
	for _, m := range remote {
		for _, topic := range m.Topics {
			for i, p := range topic.Partitions {
				if !p.Armed {
					status, led := t.Site.LeaderStatus(core.PartitionID{Topic: topic.TopicId, Index: p.PartitionIndex})
					topic.Partitions[i].Armed = led && isEmpty(status.View)
				}
			}
		}
	}
}

func isEmpty(log *partition.View) bool { return log != nil && log.LEO == 0 }
