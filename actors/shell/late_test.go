package shell

import (
	"log/slog"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestLateMessageDoesNotReachAnActorThatIsBeingSpawned(t *testing.T) {
	clock := NewRealClock()
	defer clock.Close()
	s := NewSystem(clock, slog.New(slog.DiscardHandler))
	spawn := func() *actor.PID {
		return s.spawn("partition", func(*actor.PID) actor.Actor { return actor.ReceiveFunc(func(actor.Context) {}) })
	}
	pid := spawn()
	for range 2000 {
		if err := s.actors.Root.StopFuture(pid).Wait(); err != nil {
			t.Fatal(err)
		}
		stopped, sent := pid, make(chan struct{})
		go func() {
			defer close(sent)
			for range 20 {
				s.sendLate(stopped, tick{}) // a mailbox without a dispatcher panics
			}
		}()
		pid = spawn()
		<-sent
	}
}
