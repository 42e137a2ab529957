package fetcher

import (
	"context"
	"log/slog"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// fetcher reads from one broker of one mirror's source. Its loop owns every cursor; requests run on
// goroutines of their own, at most one fetch or stream and one divergence check at a time, and report back through
// the inbox. Two connections: a parked fetch must not hold up a check.
type fetcher struct {
	mirror *mirrorRun
	env    shell.Env
	broker core.ReplicaID
	addr   string
	log    *slog.Logger

	inbox   *inbox
	cursors map[core.PartitionID]*cursor
	// pending are the cursors that the loop has to poll: all but those that a stream reads without a refusal.
	pending map[core.PartitionID]*cursor
	// pollAt is when pending may be walked again. Each message wakes the loop, so a walk at each would be quadratic.
	pollAt  time.Time
	turn    int     // where the next fetch begins, so that the size limit of an answer starves nobody
	charged *cursor // the last that a throttle has charged, until the turn has passed on

	data, control line
	flight        *flight   // the fetch that is out
	checking      bool      // a divergence check is out
	laggards      time.Time // until when the next fetch waits for appends of the last answer
	watched       time.Time // when home was looked at last
	pause         backoff
	until         time.Time // the broker did not answer: not before
	quota         quotaPause
	running       shell.Group // the loop and its requests
	stop          context.CancelFunc
	leader        leaderWatch

	stream        *stream // nil while ordinary fetches are used
	offered       int     // MaxStreamRequests of the response that has just arrived
	noStreamUntil time.Time
	image         *image.Image       // the destination's, at most watchEvery old; nil if it provides none
	homeChecked   *image.Image       // the image with which watchHome last compared all cursors
	adopted       []core.PartitionID // cursors that have begun to read since then
}

// flight is one fetch on its way.
type flight struct {
	asked  map[core.PartitionID]asked
	cancel context.CancelFunc
	sent   int64 // mono ns of the actors' clock
	parks  bool  // it may wait at the source for longer than shortWait
	kicked bool  // we ended it

	needsNATS bool // while it is parked, only NATS carries the floors
}

const (
	// shortWait is how long a fetch may park while a cursor is missing from it, is refused, or owes a
	// floor that only this fetch can carry.
	shortWait = 50 * time.Millisecond
	owedWait  = 10 * time.Millisecond
	// laggardWait is how long the next fetch waits for appends of the last answer. Beyond it the fetch
	// goes without them, so that one sick volume does not hold up the other partitions.
	laggardWait = 250 * time.Millisecond
	// failurePause, per partition, separates two failures of all partitions. Reporting them must not slow a failover.
	failurePause = 100 * time.Microsecond
	// watchEvery is how often an idle loop looks for a new leader at home.
	watchEvery = 100 * time.Millisecond
)

// Messages of the inbox.
type (
	assign struct {
		partitions map[core.PartitionID]assignment
		topics     map[core.TopicID]int32 // the topics that it replaces, with their partition counts; nil: all
	}
	fetched struct {
		flight *flight
		resp   *messages.FetchResponse
		err    error
	}
	checked struct {
		asked   []question
		results []check
		err     error
	}
	answered struct {
		cursor  *cursor
		attempt uint64
		asked   asked // zero for an adoption
		reply   any
	}
	raised struct {
		id      core.PartitionID
		attempt uint64
		ok      bool
	}
)

func startFetcher(m *mirrorRun, broker core.ReplicaID, addr string) *fetcher {
	ctx, stop := context.WithCancel(m.ctx)
	f := &fetcher{mirror: m, broker: broker, addr: addr, stop: stop, env: m.env,
		log:   m.log.With("source_broker", broker),
		inbox: newInbox(), cursors: map[core.PartitionID]*cursor{}, pending: map[core.PartitionID]*cursor{}}
	f.running.Go(f.env, func() { f.run(ctx) })
	return f
}

// close ends the loop and waits for it and for its requests.
func (f *fetcher) close() {
	f.stop()
	f.running.Wait(f.env)
	f.closeStream()
	f.data.close()
	f.control.close()
}

func (f *fetcher) run(ctx context.Context) {
	for nap := time.Duration(0); f.env.WaitFor(nap, ctx.Done(), f.inbox.ready) != 0; {
		now := f.env.Now()
		for _, m := range f.inbox.take() {
			f.receive(m, now)
		}
		if now.Sub(f.watched) >= watchEvery {
			f.watched = now
			f.watchHome()
			f.watchLeader(now)
		}
		f.work(ctx, now)
		nap = f.nap(now)
		f.restFromPolling(now)
	}
}

func (f *fetcher) receive(m any, now time.Time) {
	switch m := m.(type) {
	case assign:
		f.dropUnassigned(m)
		f.assign(m.partitions)
	case fetched:
		f.receiveFetch(m, now)
	case streamResponse:
		f.receiveStream(m, now)
	case floorMoved:
		f.floorMoved(m.id, now)
	case checked:
		f.receiveCheck(m, now)
	case answered:
		f.receiveAnswer(m, now)
	case raised:
		if c, ok := f.cursors[m.id]; ok && c.attempt == m.attempt && c.phase == raising {
			// Done or not, the check tells: a leader epoch that is still too low asks again.
			c.retryAlignment(now, localPace)
		}
	default:
		panic("fetcher: unknown message")
	}
}

func (f *fetcher) dropUnassigned(m assign) {
	drop := func(id core.PartitionID) {
		if _, keep := m.partitions[id]; !keep && f.cursors[id] != nil {
			f.unsubscribe(f.cursors[id])
			delete(f.cursors, id)
			delete(f.pending, id)
		}
	}
	if m.topics == nil {
		for id := range shell.Entries(f.env, f.cursors) {
			drop(id)
		}
	}
	for topic, count := range shell.Entries(f.env, m.topics) {
		for i := range count {
			drop(core.PartitionID{Topic: topic, Index: i})
		}
	}
}

// assign adds or updates partitions.
func (f *fetcher) assign(partitions map[core.PartitionID]assignment) {
	kick := false
	for id, a := range shell.Entries(f.env, partitions) {
		c, ok := f.cursors[id]
		if !ok {
			f.cursors[id] = newCursor(a)
			f.pending[id] = f.cursors[id]
			continue
		}
		if c.sub != nil && a.WantsSync && !c.WantsSync {
			c.sub.refresh = true
			f.stream.update(c.sub, true)
		}
		kick = kick || a.WantsSync && !c.WantsSync // promotion needs a fresh response, however long the fetch wait is
		// A consumer-style fetch parks at the source's HW; once the source gates, HW waits for our
		// floors and floors for the records above HW. So the mode changes at once (model G7).
		if c.reassign(a) && a.Sync && syncModeAtOnce {
			kick = true
		}
		f.review(c)
	}
	if kick {
		f.kick()
	}
}

// kick abandons a parked fetch, and its connection with it: an answer nobody asked for any more would
// come before the next one.
func (f *fetcher) kick() {
	if f.flight != nil && f.flight.parks && !f.flight.kicked {
		f.flight.kicked = true
		f.flight.cancel()
	}
}

// watchHome starts over where another leader, or a leader of a new epoch, has taken over at home: it has
// adopted nothing yet, and without this an idle partition would publish no floor until data arrives.
func (f *fetcher) watchHome() {
	before, suspects := f.homeChecked, f.adopted
	f.image = f.mirror.image()
	f.homeChecked, f.adopted = f.image, nil
	switch {
	case before == nil:
		for id := range shell.Entries(f.env, f.cursors) {
			suspects = append(suspects, id)
		}
	case before != f.image:
		for id, t := range shell.Entries(f.env, f.image.Topics) {
			for i := 0; before.Topics[id] != t && i < len(t.Partitions); i++ {
				suspects = append(suspects, core.PartitionID{Topic: id, Index: int32(i)})
			}
		}
	}
	for _, id := range suspects {
		c := f.cursors[id]
		if c == nil || !c.reading() {
			continue
		}
		if p, ok := f.mirror.home().Partition(id); ok && p.LeaderEpoch > c.home {
			c.restart()
			f.review(c)
		}
	}
}

// work starts what can be started.
func (f *fetcher) work(ctx context.Context, now time.Time) {
	if f.offered > 1 && f.mayStream(now) {
		f.openStream(ctx, f.offered, now)
	}
	f.offered = 0
	if f.stream != nil {
		f.feedStream(now)
	}
	if now.Before(f.until) || now.Before(f.quota.until) && !f.hasSync() {
		return
	}
	if !f.checking && f.mayPoll(now) {
		if list := f.dueChecks(now); len(list) > 0 {
			f.checking = true
			if f.hasSync() {
				f.control.leaveMuted(now)
			}
			m, addr := f.mirror, f.addr
			f.running.Go(f.env, func() {
				results, err := f.control.check(ctx, m, addr, list)
				f.inbox.put(checked{list, results, err})
			})
		}
	}
	if f.flight != nil {
		linkLost := f.flight.needsNATS && !f.mirror.links().Connected(f.mirror.name)
		if f.flight.parks && (linkLost || f.idleReady(now)) {
			f.kick()
		}
		return
	}
	if f.stream != nil || f.waitsForAppends(now) || f.waitsForQuota(now) {
		return
	}
	req, fl := f.buildFetch(now)
	if fl == nil {
		return
	}
	wait := time.Duration(req.MaxWaitMs) * time.Millisecond
	reqCtx, cancel := f.env.WithTimeout(ctx, wait+f.mirror.config.RequestTimeout)
	fl.cancel = cancel
	f.flight = fl
	m, addr := f.mirror, f.addr
	f.running.Go(f.env, func() {
		defer cancel()
		resp, err := f.data.fetch(reqCtx, m, addr, req)
		f.inbox.put(fetched{fl, resp, err})
	})
}

// idleReady reports whether a cursor that could be read is not part of the fetch that is parked.
func (f *fetcher) idleReady(now time.Time) bool {
	for id, c := range f.cursors {
		if c.phase == fetching && !now.Before(c.until) && c.flying == 0 {
			if _, ok := f.flight.asked[id]; !ok || f.flight.asked[id].attempt != c.attempt {
				return true
			}
		}
	}
	return false
}

func (f *fetcher) waitsForAppends(now time.Time) bool {
	if !now.Before(f.laggards) {
		return false
	}
	for _, c := range f.cursors {
		if c.phase == appending {
			return true
		}
	}
	return false
}

// nap is how long the loop may sleep.
func (f *fetcher) nap(now time.Time) time.Duration {
	at := now.Add(watchEvery)
	sooner := func(t time.Time) {
		if t.After(now) && t.Before(at) {
			at = t
		}
	}
	sooner(f.until)
	sooner(f.quota.until)
	sooner(f.laggards)
	if s := f.stream; s != nil {
		sooner(s.schedule.nextTick())
		sooner(s.renewAt)
		sooner(s.floorsDue)
		if _, pace := s.window(f.mirror.config); s.urgent {
			sooner(s.lastSent.Add(pace))
		}
	}
	if !f.mayPoll(now) {
		sooner(f.pollAt)
		return at.Sub(now)
	}
	for _, c := range f.pending {
		sooner(c.until)
		sooner(c.refuse.probe)
	}
	return at.Sub(now)
}

// unreachable pauses the whole fetcher after its broker did not answer.
func (f *fetcher) unreachable(now time.Time, err error) {
	d := max(f.pause.next(f.mirror.all.connect), time.Duration(len(f.cursors))*failurePause)
	f.until = now.Add(d)
	f.log.Debug("source broker is unreachable", "error", err, "retry_in", d)
	f.mirror.refresh()
}

// line is one connection to the fetcher's broker, dialled when it is needed. It is used by one request
// at a time; close may come from the loop while none is running.
type line struct {
	conn   *Conn
	stalls int // consecutive fetches that the source left unanswered
}

func (l *line) open(ctx context.Context, m *mirrorRun, addr string) (*Conn, error) {
	if l.conn != nil {
		return l.conn, nil
	}
	ctx, cancel := m.env.WithTimeoutCause(ctx, m.config.DialTimeout, silenceError{m.config.DialTimeout})
	defer cancel()
	conn, err := m.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	l.conn = conn
	return conn, nil
}

func (l *line) close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}
