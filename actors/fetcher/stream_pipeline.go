package fetcher

import (
	"context"
	"time"

	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// pipeline is the I/O of a stream. One goroutine writes requests, and another reads their responses into the inbox.
type pipeline struct {
	requests chan streamRequest // has room for every request in flight
	cancel   context.CancelFunc
}

type streamRequest struct {
	req   *messages.FetchRequest
	sent  int64 // mono ns of the actors' clock
	renew bool  // authenticate again after the response; the loop sends nothing until then

	correlation int32
	written     time.Time
}

// streamResponse is an inbox message. None follows one with an error.
type streamResponse struct {
	streamRequest
	pipe    *pipeline
	resp    *messages.FetchResponse
	transit time.Duration // the round trip, without the wait at the source
	renewAt time.Time
	err     error
}

func (f *fetcher) startPipeline(ctx context.Context, depth int) *pipeline {
	ctx, cancel := context.WithCancel(ctx)
	p := &pipeline{requests: make(chan streamRequest, depth), cancel: cancel}
	written := make(chan streamRequest, depth)
	conn, timeout := f.data.conn, f.mirror.config.RequestTimeout
	f.env.OnDone(ctx, conn.Close)
	f.running.Go(f.env, func() {
		defer close(written)
		for {
			r, ok := shell.Recv(f.env, p.requests, ctx.Done())
			if !ok {
				return
			}
			r.correlation, r.written = conn.socket.NextID(), f.env.Now()
			written <- r // before the write, so that the reader's deadline also covers a write that blocks
			if conn.socket.Send(r.correlation, r.req) != nil {
				return // the reader reports the broken connection
			}
		}
	})
	f.running.Go(f.env, func() {
		defer cancel()
		for {
			r, ok := shell.Recv(f.env, written, nil)
			if !ok {
				return
			}
			m := conn.readStream(ctx, r, timeout)
			m.pipe = p
			f.inbox.put(m)
			if m.err != nil {
				return
			}
		}
	})
	return p
}

func (c *Conn) readStream(ctx context.Context, r streamRequest, timeout time.Duration) streamResponse {
	wait := time.Duration(r.req.MaxWaitMs) * time.Millisecond
	c.tcp.watch(wait+silenceLimit, wait+timeout)
	resp, err := c.socket.Receive(r.correlation, r.req)
	if err != nil {
		return streamResponse{streamRequest: r, err: err}
	}
	m := streamResponse{streamRequest: r, resp: resp.(*messages.FetchResponse)}
	m.transit = max(c.tcp.env.Since(r.written)-max(time.Duration(m.resp.HeldUs)*time.Microsecond, 0), 0)
	if r.renew {
		ctx, cancel := c.tcp.env.WithTimeout(ctx, timeout)
		defer cancel()
		m.err = c.socket.Authenticate(ctx)
		m.renewAt = c.socket.RenewAt()
	}
	return m
}
