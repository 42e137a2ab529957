package connection

import (
	"time"

	"lockstep/actors/shell"
)

// firstRequestTime is how long a new connection may take to send its first request during a drain.
const firstRequestTime = time.Second

// Drain closes the listeners, stops reading requests and closes each connection once it has sent the responses that it
// owes. It returns when none is left, or after timeout. Close must follow.
//
// Clients retry a refused dial, but franz-go takes a connection that ends before its first response for a TLS or SASL
// mismatch and gives up. So a connection that was accepted gets that response.
func (s *Server) Drain(timeout time.Duration) {
	deadline := s.Env.Now().Add(timeout)
	s.mu.Lock()
	s.drainDeadline = deadline
	for _, l := range s.listeners {
		_ = l.Close()
	}
	s.listeners = nil
	for _, c := range shell.Entries(s.Env, s.conns) {
		s.Go(c.drain)
	}
	s.mu.Unlock()
	for !s.drained() && s.Env.Until(deadline) > 0 {
		s.Env.WaitFor(5 * time.Millisecond)
	}
}

func (s *Server) draining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.drainDeadline.IsZero()
}

func (s *Server) drained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accepting.Load() == 0 && len(s.conns) == 0
}

func (c *Conn) drain() {
	c.env.WaitFor(max(firstRequestTime-c.env.Since(c.accepted), 0), c.used, c.done)
	c.Mute(c.env.Until(c.server.drainDeadline))
	c.closeAfterResponses()
}

// closeAfterResponses returns when the writer has sent the responses that are queued and has closed the connection.
func (c *Conn) closeAfterResponses() {
	last := c.newRequest(0)
	last.HangUp()
	c.inFlight.Add(1)
	if c.enqueue(last) == nil {
		c.env.Wait(c.done)
	}
}
