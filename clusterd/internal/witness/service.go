// Package witness runs automatic failover on a site's controller. It writes beats to an etcd at a third place, asks it
// before each release and failover, and makes a superseded site the destination. It also tells the service listener
// whether the site is isolated. The rules that decide are in package orders; this package adds the clocks and the I/O.
package witness

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/journal"
)

// Site is the part of broker.Cluster that the service uses.
type Site interface {
	ID() core.ClusterID
	Env() shell.Env
	Now() core.Now
	Newest() *image.Image
	Registrations() registration.Ledger
	LeaderStatus(core.PartitionID) (broker.Status, bool)
	ToController() shell.Target[controller.Command]
	ToRegistration() shell.Target[registration.Command]
	ToMirror(core.MirrorName) shell.Target[mirror.Command]
	UnclaimedAt(core.MirrorName) int64
	PatternsChangedAt(core.MirrorName) int64
	ReportContact(image.Contact)
	ReportBehind(bool)
	RunID() (run core.Incarnation, supported bool)
	process
}

// Options are what the service needs from its process.
type Options struct {
	Site   Site
	Mirror core.MirrorName
	// Store is the witness. Without one, the service only reports isolation.
	Store journal.Coordinator
	Admin Admin
	// Metadata holds admin changes for the standby. It is optional.
	Metadata Metadata
	// Heartbeats knows which copy of the other site may act as this one's destination. It is optional.
	Heartbeats *heartbeat.Registry
	// Refusal, if set, says why the source refuses this copy of the site, or returns "".
	Refusal func(core.MirrorName) string
	Log     *slog.Logger
	// NodeLease is how long the site takes to notice a lost node. It is 0 in a single process.
	NodeLease time.Duration
	// CloseListener keeps this process's service listener closed, until it is called without a reason. Start needs it.
	CloseListener func(reason string)
}

// Service follows one mirror. Its methods may be called from any goroutine.
type Service struct {
	Options
	env        shell.Env
	started    time.Time
	stopSentry context.CancelFunc
	sentry     shell.Group
	cleared    atomic.Bool // a controller has ruled out that this process runs on a backup (V21)

	mu        sync.Mutex
	term      *term // nil unless this process is the controller
	health    health
	heardPeer core.ClusterID // see NotePeer
}

// term is the state of one controller. Each of its goroutines keeps the rest to itself.
type term struct {
	*Service
	ctx          context.Context
	wake         chan struct{}
	requests     chan *request
	asking       chan struct{} // signals a new question
	doubtChanged chan struct{}

	// The service's mutex guards these.
	timeout        time.Duration
	adoptedTimeout bool      // it is the standby's, because this site has no mirror
	overdue        string    // why the mirror should be released (V6)
	vouched        time.Time // when the newest write was sent that keeps the service listener open (V15)
	peerAloneSince time.Time // zero unless the other site follows this one no longer
	overruledAt    time.Time // when the other site last wrote that it has taken over by force (V25)
	replacedAt     time.Time // when it last wrote that it has failed over (V15)
	replacedSince  time.Time // since when its entries have shown that it has taken the writes
	status         Status
	rejoined       string         // why the last rejoin failed
	noWayBack      string         // why the writer cannot connect to its standby
	mirrorReported bool           // in this run, or producers do not wait for it
	siteIDs        mirror.Pairing // as the last beat read them from the journal
	doubt          string         // why the site must not report that it is in contact (V21)
	latency        time.Duration  // of the newest read from the witness
	isolated       bool           // as reported to the nodes
	peerKey        core.MirrorKey // the other site's mirror, once the loop knows it
	run            string         // of the loop's beats
	question       *peerQuestion
	answer         peerAnswer
	wasAlone       bool // see WasAlone
	hasPeerEntry   bool // as read last
	// This site, or the other, has taken over a mirror without topics, and is not followed yet (V44).
	tookOverEmpty, peerTookOverEmpty bool
	// peerLeads lasts from peerTookOverEmpty until that site follows this one again.
	peerLeads bool
	// followedFirst is set while this site mirrors the other, if it did so when the other did not mirror it.
	followedFirst  bool
	peerMayServe   bool      // the other site takes the writes, although its patterns would open the service listener here
	followsUnseen  bool      // see noteUnseenFollowing
	sourceYieldsBy time.Time // see letSourceYield
	takeover       takeoverNews
	answerIsNew    bool // the mirror has not been told
	announced      announcement
	gateNews       gateNews
	deletedAt      time.Time // when an operator last deleted the mirror
	stoppedAt      time.Time // when an operator last made a copy writable without a switchover
	// takenTopics is the last result of findTakenTopics. It is never mutated.
	takenTopics map[core.TopicID]bool
	// peerTroubledSince is zero unless every read since then found the other site just started, unfit or without a new beat.
	peerTroubledSince time.Time
	// loneWriter is the other site, if its entry said last that it acknowledges records without this one.
	loneWriter   core.ClusterID
	writerReadAt time.Time
	keysReadAt   time.Time // by a site without its mirror
	// changesChecked is set once the count of changes has been compared, or the witness could not be read.
	changesChecked, lostChanges bool
	standbyHasMore              bool // see NoteStandbyHasMore
	actingWriter, askedMirror   bool // see watchActingWriter
	wipedAndReplaced            bool // see NoteFailover
	stopMayBeUndone             bool // see watchRestoredStop

	retired pattern.Selector // an acting writer's former patterns, until it has ruled out a restore
}

// New returns a service that does nothing until Run.
func New(o Options) *Service {
	return &Service{Options: o, env: o.Site.Env(), started: o.Site.Env().Now()}
}

// Run serves for one term of the controller, and returns when ctx ends.
func (s *Service) Run(ctx context.Context) {
	t := s.newTerm(ctx)
	s.locked(func() { s.term = t })
	var running shell.Group
	if s.Store != nil {
		running.Go(s.env, newLoop(t).run)
		running.Go(s.env, t.keepRejoining)
		running.Go(s.env, t.keepMovingLeftovers)
		running.Go(s.env, t.keepAskingPeer)
	} else if t.doubt != "" {
		running.Go(s.env, t.askPeerInstead)
	}
	if s.Store != nil && s.Admin.AskPeer != nil {
		running.Go(s.env, t.keepCheckingWayBack)
		running.Go(s.env, t.keepRemindingPeer)
	}
	running.Go(s.env, t.watchActingWriter)
	t.watchGates()
	running.Wait(s.env)
	s.locked(func() {
		if s.term == t {
			s.term = nil
		}
	})
}

func (s *Service) newTerm(ctx context.Context) *term {
	t := &term{Service: s, ctx: ctx, wake: make(chan struct{}, 1), asking: make(chan struct{}, 1), requests: make(chan *request, maxRequests),
		doubtChanged: make(chan struct{}, 1), timeout: mirror.DefaultFailoverTimeoutMs * time.Millisecond,
		takeover: takeoverNews{readAt: s.env.Now()}, gateNews: gateNews{beatAt: s.env.Now()}}
	if s.Store != nil {
		t.doubt = uncheckedText
	} else if !s.cleared.Load() && turnedOffSiteAsksPeer {
		t.doubt = askingPeerText
	}
	return t
}

func (s *Service) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *Service) current() (t *term) {
	s.locked(func() { t = s.term })
	return t
}

func (t *term) currentTimeout() (timeout time.Duration) {
	t.locked(func() { timeout = t.timeout })
	return timeout
}

// period is the time between two beats.
func period(timeout time.Duration) time.Duration { return min(time.Second, timeout/10) }

// maxRequests is how many operators' commands may wait for the loop.
const maxRequests = 16

// request is a decision that waits for the consent of the witness.
type request struct {
	ctx  context.Context
	kind decision
	// replacesUnfit marks a failover from a source that still responds.
	replacesUnfit bool
	// planned marks the switchover of a pair without topics.
	planned bool
	// third is the source and the mirror of a takeover.
	third core.MirrorKey
	// act journals the decision. It is called at most once, on the loop's goroutine.
	act  func(context.Context, core.Consent) error
	done chan struct{} // closed once err is set
	err  error
}

// Refusal is the witness's answer to an operator whose decision it does not allow.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Release runs an operator's release that the registration machine refused with NeedsWitness.
func (s *Service) Release(ctx context.Context, cmd registration.ReleaseMirror) (registration.ReleaseAnswered, error) {
	return submit(ctx, s, request{kind: release}, func(ctx context.Context, consent core.Consent) (registration.ReleaseAnswered, error) {
		cmd.Consent = consent
		return shell.Call(ctx, s.env, s.Site.ToRegistration(), cmd)
	})
}

// FailOver runs an operator's failover that the mirror refused with NeedsWitness. A planned one stands for a switchover.
func (s *Service) FailOver(ctx context.Context, cmd mirror.StopTopics, planned bool) (mirror.TopicsAnswered, error) {
	return submit(ctx, s, request{kind: failover, planned: planned}, func(ctx context.Context, consent core.Consent) (mirror.TopicsAnswered, error) {
		cmd.Consent = consent
		return shell.Call(ctx, s.env, s.Site.ToMirror(s.Mirror), cmd)
	})
}

// Decides reports whether the site has a witness for the mirror. The service may be nil.
func (s *Service) Decides(name core.MirrorName) bool {
	return s != nil && s.Store != nil && s.Mirror == name
}

// MayRelease reports whether the site relies on the other one to ask the witness before a failover. The service may be nil.
func (s *Service) MayRelease(peer core.MirrorKey) (may bool) {
	if s.Decides(peer.Mirror) {
		s.locked(func() { may = s.term != nil && s.term.peerKey == peer && s.term.hasPeerEntry })
	}
	return may
}

// WasAlone reports whether the witness shows that the site acknowledged records alone before the other took over. A
// restored journal may lack that release. The service may be nil.
func (s *Service) WasAlone(peer core.ClusterID) (alone bool) {
	if s != nil && witnessRecallsRelease {
		s.locked(func() { alone = s.term != nil && s.term.peerKey.Cluster == peer && s.term.wasAlone })
	}
	return alone
}

func submit[R any](ctx context.Context, s *Service, r request, act func(context.Context, core.Consent) (R, error)) (R, error) {
	var answer, none R
	t := s.current()
	if t == nil {
		return none, errors.New("this node is not the controller: repeat the command")
	}
	r.ctx, r.done = ctx, make(chan struct{})
	r.act = func(ctx context.Context, consent core.Consent) (err error) {
		answer, err = act(ctx, consent)
		return err
	}
	select {
	case t.requests <- &r:
		shell.Signal(t.wake)
	default:
		return none, errors.New("too many commands are waiting for the witness: repeat this one")
	}
	if s.env.Wait(r.done, ctx.Done(), t.ctx.Done()) != 0 {
		return none, errors.New("the command was interrupted and may have taken effect: check status, and repeat it")
	}
	return answer, r.err
}
