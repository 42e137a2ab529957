package fetchsession

import (
	"slices"

	"lockstep/actors/core/access"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Fetch is the session state of one request. Use it between Lock and Unlock.
type Fetch struct {
	Partitions []*Partition // to read, in this order

	cache   *Cache
	request *messages.FetchRequest
	owner   access.Principal
	opens   bool     // the response starts a session
	session *session // nil for a full fetch
	epoch   int32    // that this request gave the session
}

// Begin works out what a request reads. Call it only after the earlier fetches of the connection have their responses.
// With full set, no session is opened or continued.
func (c *Cache) Begin(r *messages.FetchRequest, owner access.Principal, full bool) (Fetch, perr.Code) {
	if full || r.Version < 7 {
		return Fetch{Partitions: partitionsOf(r)}, perr.None
	}
	s := c.find(r.SessionId, owner)
	if r.SessionEpoch == 0 || r.SessionEpoch == -1 {
		if s != nil {
			c.close(s)
		}
		return Fetch{Partitions: partitionsOf(r), cache: c, request: r, owner: owner, opens: r.SessionEpoch == 0 && namesFit(r)}, perr.None
	}
	if s == nil {
		return Fetch{}, perr.FetchSessionIdNotFound
	}
	c.env.Lock(&s.mu)
	defer s.mu.Unlock()
	switch {
	case s.epoch != r.SessionEpoch:
		return Fetch{}, perr.InvalidFetchSessionEpoch
	case s.usesTopicIDs != (r.Version >= 13):
		return Fetch{}, perr.FetchSessionTopicIdError
	}
	switch s.update(r); {
	case len(s.partitions) == 0:
		c.close(s)
		return Fetch{}, perr.None
	case !namesFit(r) || !c.touch(s, len(s.partitions)):
		c.close(s)
		return Fetch{}, perr.FetchSessionIdNotFound // the client falls back to full fetches
	}
	return Fetch{Partitions: s.partitions, cache: c, session: s, epoch: s.epoch}, perr.None
}

// namesFit keeps names that no topic can have from using the cache's memory.
func namesFit(r *messages.FetchRequest) bool {
	const maxTopicName = 249
	return !slices.ContainsFunc(r.Topics, func(t messages.FetchRequestTopic) bool { return len(t.Topic) > maxTopicName })
}

// Lock locks the session, if there is one.
func (f *Fetch) Lock() {
	if f.session != nil {
		f.cache.env.Lock(&f.session.mu)
	}
}

// Unlock undoes Lock.
func (f *Fetch) Unlock() {
	if f.session != nil {
		f.session.mu.Unlock()
	}
}

// Stale reports whether another connection has continued the session. Partitions is then no longer valid.
func (f *Fetch) Stale() bool { return f.session != nil && f.session.epoch != f.epoch }

// Record notes the result of reading a partition, and reports whether the response must list it.
func (f *Fetch) Record(p *Partition, result *messages.FetchResponsePartition) bool {
	if result.ErrorCode != 0 || result.DivergingEpoch.EndOffset >= 0 {
		p.pending, p.hasRecords = unknown, false
		return true
	}
	p.pending, p.hasRecords = offsets{result.HighWatermark, result.LastStableOffset, result.LogStartOffset}, len(result.Records) > 0
	return f.session == nil || p.hasRecords || p.pending != p.sent
}

// Commit marks the recorded results as sent. It returns the session id for the response, or 0 if there is no session.
func (f *Fetch) Commit() int32 {
	for _, p := range f.Partitions {
		p.sent = p.pending
	}
	switch {
	case f.session != nil:
		f.session.rotate()
		return f.session.id
	case f.opens && len(f.Partitions) > 0:
		return f.cache.open(newSession(f.request.Version >= 13, f.owner, f.Partitions))
	}
	return 0
}
