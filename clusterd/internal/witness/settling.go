package witness

import (
	"context"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// Metadata is the part of metasync.Node that the service uses.
type Metadata interface {
	HoldsChanges() bool
	DefaultsDigest() string
	ClientObstacle() string
	WaitingSince() time.Time
	AwaitCompleteStandby(context.Context) error
	NoteSettledSource(time.Time)
	NoteRestoredSource(wallMs int64)
	SinceLastRead() time.Duration
	LastServed() time.Time
	NoteRestore()
	CountChanges(context.Context) (atStart, now int64, _ error)
	NoteBeats(confirmed int64)
	StoredBeats() int64
}

// settling adds the question to the standby to orders.WitnessSettling (V41).
type settling struct {
	orders.WitnessSettling
	observedAt  time.Time
	lastSettled orders.WitnessEntry // of the other site

	confirmed chan error // of the newest question
	cancel    context.CancelFunc
}

func (s *settling) dropQuestion() {
	if s.cancel != nil {
		s.cancel()
	}
	s.confirmed, s.cancel = nil, nil
}

// voidConfirmations runs when the site acknowledges alone.
func (s *settling) voidConfirmations() {
	s.ActsAlone()
	s.dropQuestion()
}

// settle completes the site's claim as a source.
func (l *loop) settle(b *observation, key core.MirrorKey) {
	s := &l.settling
	if l.Metadata == nil {
		return
	}
	// The time of the previous observation is known to precede this read of the witness.
	if b.peer.Source.IsSettled() && b.next.Trusts {
		l.Metadata.NoteSettledSource(s.observedAt)
		s.lastSettled = b.peer.WitnessEntry
	}
	if restored := b.peer.History.Behind || b.peer.History.Recovered && briefRestoreResumesCleanup; restored && !b.peer.Source.Alone {
		l.Metadata.NoteRestoredSource(b.next.WrittenMs)
	}
	if s.observedAt = l.env.Now(); !l.history.keepsClaim() && otherDefaultsUnsettle {
		b.next.Source.Defaults = l.Metadata.DefaultsDigest()
	}
	facts := orders.SettlingFacts{HasSyncPattern: hasSyncPattern(l.Site.Newest(), key), HoldsChanges: l.Metadata.HoldsChanges(), KeepsClaim: l.history.keepsClaim()}
	select {
	case err := <-s.confirmed:
		facts.Answered, facts.Confirmed = true, err == nil
	default:
	}
	if s.Settle(l.ownEntry(*b), &b.next, facts) {
		s.dropQuestion()
		l.askStandby()
	} else if !s.Asking {
		s.dropQuestion()
	}
}

// settleUnwritten follows a beat that has failed. What the site acknowledges alone meanwhile must be confirmed too.
func (l *loop) settleUnwritten(b observation) {
	key := core.MirrorKey{Cluster: b.mirror.Source, Mirror: l.Mirror}
	alone := b.noMirror || b.mirror.Exists && (!hasSyncPattern(l.Site.Newest(), key) || l.sourceClaim(key).Alone)
	if alone && !l.history.keepsClaim() && unwrittenBeatsUnsettle {
		l.settling.voidConfirmations()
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

// hasSettings reports whether this site has every setting that its source acknowledged (V42).
func (l *loop) hasSettings(source orders.WitnessEntry) bool {
	return orders.WitnessView{Series: l.series, Peer: source}.HasSettings(l.settling.lastSettled)
}
