package fetcher

import (
	"context"
	"time"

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
	context.AfterFunc(ctx, conn.close)
	f.running.Go(func() {
		defer close(written)
		for {
			select {
			case <-ctx.Done():
				return
			case r := <-p.requests:
				conn.corr++
				frame := conn.format.AppendRequest(nil, r.req, conn.corr)
				r.correlation, r.written = conn.corr, time.Now()
				written <- r // before the write, so that the reader's deadline also covers a write that blocks
				if _, err := conn.nc.Write(frame); err != nil {
					return // the reader reports the broken connection
				}
			}
		}
	})
	f.running.Go(func() {
		defer cancel()
		for r := range written {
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

func (c *conn) readStream(ctx context.Context, r streamRequest, timeout time.Duration) streamResponse {
	wait := time.Duration(r.req.MaxWaitMs) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait+timeout)
	defer cancel()
	ctx, stop := c.watchSilence(ctx, wait+silenceLimit)
	defer stop()
	defer context.AfterFunc(ctx, c.close)()
	resp, err := c.readResponse(ctx, r.req, r.correlation)
	if err != nil {
		return streamResponse{streamRequest: r, err: err}
	}
	m := streamResponse{streamRequest: r, resp: resp.(*messages.FetchResponse)}
	m.transit = max(time.Since(r.written)-max(time.Duration(m.resp.HeldUs)*time.Microsecond, 0), 0)
	if r.renew {
		m.err = c.authenticate(ctx)
		m.renewAt = c.again
	}
	return m
}
