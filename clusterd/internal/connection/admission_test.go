package connection

import (
	"testing"
	"time"
)

// TestConnectionsComeAtARate: as many as a second allows may come at once.
func TestConnectionsComeAtARate(t *testing.T) {
	c := &admission{}
	now := time.Unix(1000, 0)
	for i := range 10 {
		if wait := c.delay(10, now); wait > 0 {
			t.Fatalf("connection %d waits %s", i, wait)
		}
	}
	for i := range 3 {
		if wait, want := c.delay(10, now), time.Duration(i+1)*100*time.Millisecond; wait != want {
			t.Errorf("connection %d waits %s, want %s", 10+i, wait, want)
		}
	}
	if wait := c.delay(10, now.Add(time.Hour)); wait > 0 {
		t.Errorf("after an hour one waits %s", wait)
	}
}
