package bus

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
)

func TestCommandsBeyondTheLimitWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Bus{ctx: t.Context()}
		var sent atomic.Int32
		slow := func(context.Context) error {
			sent.Add(1)
			<-time.After(time.Second)
			return nil
		}
		never := func(context.Context) error {
			t.Error("a replaced or expired command was sent")
			return nil
		}
		for i := range byte(3 * maxAsking) {
			about := question{"dr", core.TopicID{i}}
			if i >= maxAsking {
				b.begin(about, time.Minute, true, never)
			}
			b.begin(about, time.Minute, true, slow)
		}
		b.begin(question{mirror: "stopping"}, time.Second, false, never)
		if synctest.Wait(); sent.Load() != maxAsking {
			t.Errorf("%d commands are in flight, want %d", sent.Load(), maxAsking)
		}
		if b.running.Wait(b.env); sent.Load() != 3*maxAsking {
			t.Errorf("%d of %d commands were sent", sent.Load(), 3*maxAsking)
		}
	})
}
