package fetcher

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// phase is what a cursor needs next.
type phase uint8

const (
	// unaligned: ask the source where our last epoch ends there, then adopt its epoch (R3, F04). Every
	// session and every source epoch begins here, clean election or not.
	unaligned phase = iota
	aligning        // the divergence check is on its way, to the source or in our own partition actor
	raising         // our own leader epoch is being raised above the source's (D23)
	fetching        // may be part of the next fetch
	appending       // responses are with the partition actor; only a stream reads on before they are durable
	diverged        // R11 forbids to follow: nothing is fetched until a new session (an operator decides)
	lost            // the source leader or epoch is not known; metadata decides
)

// cursor is where one mirrored partition stands. It belongs to the goroutine of one fetcher.
type cursor struct {
	assignment
	Window

	phase   phase
	home    core.LeaderEpoch // our own leader epoch when the source's was adopted
	agreed  core.LeaderEpoch // the epoch our partition actor wants to be asked for next, NoEpoch: its newest
	adopted core.LeaderEpoch // the source epoch our log stands under in this session
	source  core.Incarnation // of the source that counted it, as the check learned it; zero: it states none
	last    core.LeaderEpoch // latest epoch below received
	flying  int              // ordinary fetches outstanding, at most one
	sub     *subscription    // nil unless a stream reads the partition
	// attempt is raised whenever what was asked before must not count any more: answers carry the
	// attempt they were asked in (R3, model A1). The partition actor checks session and epoch again.
	attempt uint64

	pause  backoff
	until  time.Time // not before
	failed failure
	refuse refusal

	begins    core.Offset    // where the adopted source epoch begins there; Unknown: of a source that states its gates
	successor core.ClusterID // to which the source has handed the topic over, in its newest answer
	stated    bool           // the newest answer or check carried evidence
	unsynced  bool           // which said that the source runs with durability=os
	sourceHW  core.Offset
	tracked   core.Offset // the source HW last handed to the partition actor
	trimmed   core.Offset // the source log start last handed to it
	logStart  core.Offset // our own durable log start, which a sync fetch states
	forgotten core.Offset // what the source stated of producers it has forgotten, last handed to it
	waiters   bool        // the source said that producers wait for our floor
	told      bool        // waiters, as last handed to the partition actor
	bytes     int64       // read, for the mean size of a record
	records   int64
	rate      meter
	corrupt   int     // bad answers in a row
	flight    *flight // the fetch it is part of
	cut       cut     // what the check that is out may cut

	newMode  bool        // no ordinary fetch has been sent since the mode or the registration changed
	byName   bool        // the source is fetched by topic name, which a recreated topic shares
	noEpochs bool        // the source's log is in a message format without leader epochs
	gapEnd   core.Offset // see mirror.ReportProgress.GapEnd

	tracksRemovals bool // the source's newest response had a removal mark
	recopied       bool // the log was emptied since Recopy was set
}

// assignment is what the mirror's metadata says of one partition.
type assignment struct {
	ID      core.PartitionID
	Topic   string // the source's name of it
	Session core.MirrorSession
	Sync    bool // fetch with MirrorReplicaInfo, to the source's LEO
	// Epoch and Incarnation are those of the registration the mirror reports under; Epoch 0: not known yet.
	Epoch       core.RegistrationEpoch
	Incarnation core.Incarnation
	// FollowUnclean is mirror.support.unclean.leader.election of the topic.
	FollowUnclean bool
	ListedFrom    core.Offset      // limits Accept
	Accept        bool             // an operator took the source's history for this partition (R11)
	SourceEpoch   core.LeaderEpoch // of the source's leader, which is this fetcher's broker
	Since         time.Time        // when metadata began to state an epoch as low as that
	WantsSync     bool
	Claimed       bool
	Unarmed       bool
	Recopy        bool // the mirror wants the log emptied, because it may have missed tombstones
	Diverged      bool // the mirror has journaled that
	Rejoin        partition.Rejoin
	LocalEpoch    core.LeaderEpoch // set only in a multi-node site
}

// asked identifies one question, so that a late answer can be told from a current one.
type asked struct {
	session core.MirrorSession
	epoch   core.LeaderEpoch
	attempt uint64
	offset  core.Offset
	sync    bool
	wait    time.Duration // the configured fetch wait
	sent    int64         // mono ns of the actors' clock; freshness counts from here (F19)

	registration core.RegistrationEpoch

	givesUp bool // an adoption in which the operator has given up the local log's tail, which ends at offset
	recopy  bool // an adoption that empties the log for assignment.Recopy

	// Set when the response arrives.
	sourceHW core.Offset
	arrived  time.Time // zero if it had no batches
	charge   charge
}

// reading reports whether the cursor's log is aligned with the source's.
func (c *cursor) reading() bool { return c.phase == fetching || c.phase == appending }

func newCursor(a assignment) *cursor {
	c := &cursor{assignment: a, home: core.NoEpoch, agreed: core.NoEpoch, adopted: core.NoEpoch, Window: Window{next: core.Unknown}, last: core.NoEpoch, begins: core.Unknown,
		sourceHW: core.Unknown, tracked: core.Unknown, trimmed: core.Unknown}
	if a.Diverged {
		c.phase = diverged // a second check could pass, because the source has since removed the records that differ
	}
	return c
}

// reassign takes over what metadata says now. A new session or source epoch starts over at the
// divergence check; a mode alone does not.
func (c *cursor) reassign(a assignment) (modeChanged bool) {
	restart := a.Session != c.Session || a.SourceEpoch != c.SourceEpoch || a.Recopy && !c.Recopy
	c.recopied = c.recopied && a.Recopy
	modeChanged = a.Sync != c.Sync || a.Epoch != c.Epoch
	newSession := a.Session != c.Session
	// The controller ignores a node that does not lead, so a re-elected one has to find and report a divergence again.
	reelected := a.LocalEpoch != c.LocalEpoch && c.phase == diverged && !a.Diverged
	c.assignment = a
	if modeChanged {
		c.newMode = true
		c.refuse = refusal{} // also of another registration: what was refused to the old one says nothing
	}
	if newSession {
		c.adopted, c.sourceHW, c.tracked, c.trimmed, c.forgotten = core.NoEpoch, core.Unknown, core.Unknown, core.Unknown, 0
	}
	// DIVERGED ends only with a session: another source epoch cannot make our data agree with it.
	if restart && (newSession || c.phase != diverged) || reelected {
		c.restart()
	} else if c.phase == lost {
		c.phase = unaligned // metadata knows nothing newer: ask again, after the pause lose has set
	}
	return modeChanged
}

// restart goes back to the divergence check; what is in flight does not count any more.
func (c *cursor) restart() {
	c.phase = unaligned
	c.agreed = core.NoEpoch
	c.attempt++
	c.flying = 0
	c.pause.reset()
	c.until = time.Time{}
}

// retryAlignment is restart after a pause.
func (c *cursor) retryAlignment(now time.Time, p pace) {
	c.phase = unaligned
	c.attempt++
	c.flying = 0
	c.until = now.Add(c.pause.next(p))
}

// lose waits for metadata, and for a pause that grows while metadata keeps naming the wrong leader.
func (c *cursor) lose(now time.Time) {
	c.retryAlignment(now, epochPace)
	c.phase = lost
}

// current reports whether an answer to q may be used.
func (c *cursor) current(q asked) bool {
	return !fenceAnswers || q.attempt == c.attempt && q.session == c.Session && q.epoch == c.adopted && c.flying > 0
}

// anotherSource reports whether an answer is of another run of the source than the one whose epoch is adopted. A source that
// was restored from an older copy leads under the very same epochs, on the same connection and in the same session; what it
// says must not be used before its records were compared with ours (R3). Records without evidence are of nobody's run; an error without it says nothing of one.
func (c *cursor) anotherSource(p *messages.FetchResponsePartition) bool {
	return statedSource(p) != c.source && (p.Evidence != nil || p.ErrorCode == 0) && checkAnotherIncarnation
}

// statedSource is the incarnation that an answer names; zero: none.
func statedSource(p *messages.FetchResponsePartition) core.Incarnation {
	if p.Evidence == nil {
		return core.Incarnation{}
	}
	return p.Evidence.Incarnation
}

// readsSync reports whether the next fetch carries MirrorReplicaInfo. A refused partition reads like a
// consumer, so that its data flows (C5, F21), and asks again when its probe is due.
func (c *cursor) readsSync(now time.Time) bool {
	return c.Sync && (!c.refuse.active() || !now.Before(c.refuse.probe) || !readAsyncWhileRefused)
}

// failure is since when and why a partition does not do what it should.
type failure struct {
	since time.Time
	code  perr.Code
	text  string
}

func (f failure) active() bool { return f.code != 0 }

// fail keeps the instant of the first failure of a row, whatever the codes in between.
func (c *cursor) fail(now time.Time, code perr.Code, text string) {
	if !c.failed.active() {
		c.failed.since = now
	}
	c.failed.code, c.failed.text = code, text
}

// refusal is a source's answer 952 or 953 to sync fetches.
type refusal struct {
	since time.Time
	code  perr.Code
	probe time.Time // when the next sync fetch is tried
	pause backoff
}

func (r refusal) active() bool { return r.code != 0 }

func (r *refusal) note(now time.Time, code perr.Code) {
	if !r.active() {
		r.since = now
	}
	p := probeRejected
	if code == perr.MirrorRegistrationPropagating {
		p = probePropagating
	}
	if code != r.code {
		r.pause.reset()
	}
	r.code = code
	r.probe = now.Add(r.pause.next(p))
}

// pace is how a retry slows down: first pause, doubled up to most.
type pace struct{ first, most time.Duration }

var (
	// A leader whose image lags catches up within milliseconds.
	probePropagating = pace{20 * time.Millisecond, 500 * time.Millisecond}
	// A released or unknown registration changes by an operator or by our own Register.
	probeRejected = pace{250 * time.Millisecond, 2 * time.Second}
	// Our own partition moved, or its actor restarts.
	localPace = pace{10 * time.Millisecond, 500 * time.Millisecond}
	// The source broker does not answer. When it is back, its acks wait for this mirror, and with a witness it soon releases it.
	connectPace = pace{50 * time.Millisecond, time.Second}
	// The source rejects the login, and logs each attempt.
	loginPace = pace{50 * time.Millisecond, 5 * time.Second}
	// The source's metadata lags behind its own answer.
	epochPace = pace{10 * time.Millisecond, 1 * time.Second}
)

type backoff struct{ last time.Duration }

func (b *backoff) next(p pace) time.Duration {
	b.last = min(max(b.last*2, p.first), p.most)
	return b.last
}

func (b *backoff) reset() { b.last = 0 }
