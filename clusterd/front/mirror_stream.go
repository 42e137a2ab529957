package front

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// mirrorStream is the source's half of a fetch stream: a mirror's incremental fetch session, which lives as long as its
// connection. The mirror keeps several requests waiting here, so new records leave without waiting for a round trip.
//
// The offsets of a stream say what was sent. Only floors say what is durable at the mirror.
type mirrorStream struct {
	env shell.Env

	// Owned by the connection's reader.
	key     *core.MirrorKey // named by the first request
	reports bool            // some request has reported floors
	exempt  bool            // from quotas: acks have waited for some request, or will once the mirror has caught up

	mu      sync.Mutex
	waiting []*fetch // not answered yet, oldest first
	arrived []*fetch // their changes are not applied yet
	woken   []wakeup
	refusal perr.Code // once set, it answers every request

	// Owned by the connection's writer.
	subscriptions
	settings     *messages.FetchRequestStream // of the newest request
	lastResponse time.Time
	timer        shell.Timer
}

// wakeup says that a partition has new records or a new role, or that its actor has failed.
type wakeup struct {
	sub     *subscription
	failure perr.Code
}

// streamFetch queues a request of a stream. Its floors and changes count at once, not when its turn comes.
func (f *Front) streamFetch(r *messages.FetchRequest, from Client, slot *Slot) {
	if from.conn == nil {
		slot.Reply(refusedFetch(r, perr.InvalidRequest, 0))
		return
	}
	s, arrival := &from.conn.stream, f.env.Now()
	q := &fetch{front: f, slot: slot, from: from, req: r, late: arrival.Add(time.Duration(r.MaxWaitMs) * time.Millisecond)}
	code := s.admit(q)
	if code == perr.None {
		q.mirror = f.takeReports(r, from)
		s.exempt = s.exempt || q.mirror.gates() || f.catchesUpAfterRelease(r, from)
	}
	slot.Unthrottled = s.exempt
	s.mu.Lock()
	if s.refusal == perr.None {
		s.refusal = code
	}
	s.waiting, s.arrived = append(s.waiting, q), append(s.arrived, q)
	s.mu.Unlock()
	slot.Turn(func() (kmsg.Response, bool) {
		resp := s.respond(q)
		if resp == nil {
			return nil, false
		}
		resp.HeldUs = s.env.Since(arrival).Microseconds()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiting[0], s.waiting = nil, s.waiting[1:]
		return resp, true
	})
	s.look()
}

// admit validates and authorizes a request.
func (s *mirrorStream) admit(q *fetch) perr.Code {
	floors := q.req.MirrorReplicaInfo.Floors
	// The KIP's replica lists are capped at the fetch offset, which in a stream is not durable.
	if floors == nil && streamsNeedFloors {
		return perr.InvalidRequest
	}
	if floors != nil {
		key := controlapi.MirrorKey(floors.DestinationCluster, floors.MirrorName)
		if s.key != nil && *s.key != key {
			return perr.InvalidRequest
		}
		s.key = &key
	}
	// Every later request inherits the right to read above the high watermark, so each is authorized.
	s.reports = s.reports && streamsReauthorize || reportsFloors(q.req)
	if s.reports && !q.front.mayReport(q.req, q.from) && reportersActForTheCluster {
		return perr.ClusterAuthorizationFailed
	}
	return perr.None
}

// look makes the writer try the oldest request again. It may be called from any goroutine.
func (s *mirrorStream) look() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) > 0 {
		s.waiting[0].slot.Look()
	}
}

func (s *mirrorStream) wake(w wakeup) {
	s.mu.Lock()
	s.woken = append(s.woken, w)
	s.mu.Unlock()
	s.look()
}

// respond returns the response to the oldest request, or nil if that request should keep waiting.
func (s *mirrorStream) respond(q *fetch) *messages.FetchResponse {
	s.mu.Lock()
	arrived, woken, waiting, refusal := s.arrived, s.woken, len(s.waiting), s.refusal
	s.arrived, s.woken = nil, nil
	s.mu.Unlock()
	resp := q.req.ResponseKind().(*messages.FetchResponse)
	if refusal != perr.None {
		resp.ErrorCode = int16(refusal)
		return resp
	}
	for _, next := range arrived {
		s.settings = next.req.Stream
		s.apply(next.req, next.mirror.reports)
	}
	for _, w := range woken {
		w.sub.parked, w.sub.failure = parked{}, w.failure
		s.enqueue(w.sub)
	}

	now, window := s.env.Now(), int(s.settings.Window)
	retry := q.late
	// Pacing makes the second half of the window last until the requests that replace the first half arrive.
	if paced := s.lastResponse.Add(time.Duration(s.settings.PaceUs) * time.Microsecond); waiting <= window/2 && now.Before(paced) {
		s.lookAt(paced)
		return nil
	}
	if unmute := q.from.conn.MutedUntil(); now.Before(unmute) {
		retry = sooner(retry, unmute)
	} else {
		s.compose(q, resp)
	}
	if len(resp.Responses) == 0 && waiting <= window && now.Before(q.late) {
		s.lookAt(retry)
		return nil
	}
	s.lastResponse = now
	return resp
}

func (s *mirrorStream) lookAt(t time.Time) {
	if s.timer == nil {
		s.timer = s.env.AfterFunc(s.env.Until(t), s.look)
		return
	}
	s.timer.Reset(s.env.Until(t))
}

// close runs after the connection's reader and writer have ended.
func (s *mirrorStream) close() {
	if s.timer != nil {
		s.timer.Stop()
	}
	for _, sub := range shell.Entries(s.env, s.byNumber) {
		s.remove(sub)
	}
}
