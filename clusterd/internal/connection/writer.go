package connection

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/shell"
	"lockstep/protocol"
)

// writeChunk is the most that is written under one deadline, so that a slow reader is not mistaken for a dead one.
const writeChunk = 1 << 20

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// writer batches finished responses. It holds a buffer only while it has any, so idle connections hold none.
type writer struct {
	*Conn
	pacer pacer
	buf   *[]byte
}

func (c *Conn) writeLoop() {
	defer c.close()
	w := writer{Conn: c}
	for len(c.queue) > 0 || w.flush() {
		r, ok := shell.Recv(c.env, c.queue, c.done)
		if !ok || !w.respond(r) {
			return
		}
		if r.WhenIdle != nil && len(c.queue) == 0 {
			if !w.flush() {
				return
			}
			r.WhenIdle()
		}
	}
}

// respond waits for a request's response and buffers it. It returns false to end the connection.
func (w *writer) respond(r *Request) bool {
	completed := false
	defer func() {
		if p := recover(); p != nil {
			w.server.Log.Error("cannot build a response", "client", w.Addr, "reason", fmt.Sprint(p), "stack", string(debug.Stack()))
		}
		if !completed {
			r.abandon()
		}
		w.release(r)
	}()
	// Finished responses are written together, but never held behind one that has to wait.
	response, completed := r.wait(w.done, w.flush)
	if !completed {
		w.flush() // earlier responses are still owed
		return false
	}
	if r.Paced && !w.pace(r) {
		return false
	}
	w.handler.BeforeWrite(r, response, time.Duration(w.readerBusy.Swap(0))+r.renderTime)
	if response == nil {
		return true
	}
	defer r.scratch.release()
	if sets := largeRecords(response); len(sets) > 0 && w.gathers() {
		pieces := gather(r.correlation, response, sets)
		w.server.Responded(r.Key, w.env.Since(r.arrived))
		return w.flush() && w.writePieces(pieces)
	}
	if w.buf == nil {
		w.buf = buffers.Get().(*[]byte)
	}
	if r.rawToken {
		*w.buf = protocol.AppendFrame(*w.buf, response.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes)
	} else {
		*w.buf = protocol.AppendResponse(slices.Grow(*w.buf, sizeHint(response)), r.correlation, response)
	}
	w.server.Responded(r.Key, w.env.Since(r.arrived))
	return len(*w.buf) < writeChunk || w.flush()
}

func (w *writer) flush() bool {
	buf := w.buf
	if buf == nil {
		return true
	}
	w.buf = nil // after an error, a later flush must not repeat the part that was written
	for chunk := range slices.Chunk(*buf, writeChunk) {
		_ = w.socket.SetWriteDeadline(w.env.Now().Add(w.server.Limits.Stall))
		if _, err := w.socket.Write(chunk); err != nil {
			return false
		}
	}
	if cap(*buf) <= 2*writeChunk { // one large response must not pin its memory
		*buf = (*buf)[:0]
		buffers.Put(buf)
	}
	return true
}
