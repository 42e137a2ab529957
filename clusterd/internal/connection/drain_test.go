package connection

import (
	"errors"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDrainSendsOwedResponsesAndCloses(t *testing.T) {
	c, client := pipeline(t)
	owed := c.slot(7)
	go func() {
		c.server.Drain(time.Hour)
		c.server.Close()
	}()
	for c.MutedUntil().Before(time.Now()) && !isClosed(c.done) {
		runtime.Gosched()
	}
	owed.Reply(kmsg.NewPtrHeartbeatResponse())
	if got := readCorrelation(t, client); got != 7 {
		t.Errorf("correlation id %d", got)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the last response: %v", err)
	}
}
