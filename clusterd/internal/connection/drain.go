package connection

import (
	"time"

	"lockstep/actors/shell"
)

// Drain stops reading requests and closes each connection once it has sent the responses that it owes. It returns when
// none is left, or after timeout. Close must follow.
func (s *Server) Drain(timeout time.Duration) {
	deadline := s.Env.Now().Add(timeout)
	var draining []*Conn
	s.mu.Lock()
	s.draining = true
	for _, c := range shell.Entries(s.Env, s.conns) {
		draining = append(draining, c)
		c.Mute(timeout)
		s.Go(c.closeAfterResponses)
	}
	s.mu.Unlock()
	for _, c := range draining {
		s.Env.WaitFor(max(s.Env.Until(deadline), 0), c.done)
	}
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
