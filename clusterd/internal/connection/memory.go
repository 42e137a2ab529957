package connection

import (
	"lockstep/protocol"
	"lockstep/protocol/messages"
)

const (
	// ResponseLimit is the size of Memory.Responses.
	ResponseLimit = 256 << 20
	// SmallProduce is the largest produce that is read before it is charged. A connection reads one at a time.
	SmallProduce = 1 << 20

	decodedLimit = 192 << 20 // two of the largest requests
	// Requests up to smallRequest bytes, and produces with up to smallNames bytes besides their records, do not count
	// towards decodedLimit.
	smallRequest = 4 << 10
	smallNames   = 64 << 10
)

// Memory holds the budgets that all connections of a process share.
type Memory struct {
	Budget              // frames of requests in flight
	Responses    Budget // fetched records that are not yet written; fetches shrink instead of waiting for it
	Recompressed Budget // what recompression has added to produces in flight
	decoded      Budget // what large requests may expand to
	// announced caps large produces at half of the frames, because a client can announce a length and send nothing.
	announced Budget
}

// NewMemory returns budgets for limit bytes of requests.
func NewMemory(limit int64) Memory {
	return Memory{Budget: Budget{limit: limit}, Responses: Budget{limit: ResponseLimit}, Recompressed: Budget{limit: limit / 4},
		decoded: Budget{limit: decodedLimit}, announced: Budget{limit: limit / 2}}
}

// charges are the bytes that a request has taken from each budget.
type charges struct{ conn, frame, announced, decoded int64 }

// charge waits for n bytes of a budget and notes them in charged. It returns false if the connection ends first.
func (c *Conn) charge(b *Budget, n int, charged *int64) bool {
	ok := b.take(c.env, int64(n), c.done)
	if ok {
		*charged = int64(n)
	}
	return ok
}

// chargeBeforeRead reserves memory for a frame. Only produces wait for other connections, because other requests may be
// what completes the waiting produces.
func (c *Conn) chargeBeforeRead(r *Request) bool {
	m := c.server.Memory
	if r.Key == messages.KeyProduce { // decoded records share the frame's memory
		return c.charge(&c.memory, r.Size, &r.charged.conn) && (r.Size <= SmallProduce ||
			c.charge(&m.announced, r.Size, &r.charged.announced) && c.charge(&m.Budget, r.Size, &r.charged.frame))
	}
	if !c.charge(&c.memory, protocol.Growth*r.Size, &r.charged.conn) {
		return false
	}
	r.charged.frame = int64(r.Size)
	m.Force(r.charged.frame)
	return true
}

// chargeAfterRead takes the rest once the frame has arrived, so that announcing a request makes nobody wait.
func (c *Conn) chargeAfterRead(r *Request, frame []byte) bool {
	m := c.server.Memory
	switch r.Key {
	case messages.KeyProduce:
		if r.Size <= SmallProduce && !c.charge(&m.Budget, r.Size, &r.charged.frame) {
			return false
		}
		names := protocol.Names(frame)
		return names <= smallNames || c.charge(&m.decoded, protocol.Growth*names, &r.charged.decoded)
	case messages.KeyFetch, messages.KeyJoinGroup, messages.KeySyncGroup, messages.KeyOffsetCommit, messages.KeyTxnOffsetCommit,
		messages.KeyEndTxn, messages.KeyRegisterMirrorSyncTopic, messages.KeyUnregisterMirrorSyncTopic:
		return true // requests in flight may be waiting for these, so holding them back could deadlock
	}
	return r.Size <= smallRequest || c.charge(&m.decoded, protocol.Growth*r.Size, &r.charged.decoded)
}

func (c *Conn) refund(r *Request) {
	m := c.server.Memory
	c.memory.Give(r.charged.conn)
	m.Give(r.charged.frame)
	m.announced.Give(r.charged.announced)
	m.decoded.Give(r.charged.decoded)
	m.Responses.Give(r.ResponseBytes)
}
