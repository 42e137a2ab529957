package sim

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"lockstep/actors/shell"
)

func TestRealAndSimulatedEnvsAgree(t *testing.T) {
	t.Run("real", func(t *testing.T) { exerciseEnv(t, shell.Env{}) })
	t.Run("simulated", func(t *testing.T) {
		w, finished := twoSites(), false
		defer w.endTasks()
		h := w.newHost("test")
		h.Go(func() {
			exerciseEnv(t, h.env)
			finished = true
		})
		if w.run(sec); !finished {
			t.Errorf("the task is stuck: %v", w.violation)
		}
	})
}

func exerciseEnv(t *testing.T, env shell.Env) {
	signal := make(chan struct{}, 1)
	ctx, cancel := env.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	stop := env.OnDone(ctx, func() { shell.Signal(signal) })
	if got := env.Wait(nil, signal); got != 1 || stop() || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Errorf("after a timeout Wait returned %d and the context %v", got, ctx.Err())
	}
	if !env.AfterFunc(time.Hour, func() {}).Stop() || env.WaitFor(time.Millisecond, signal) != shell.TimedOut {
		t.Error("a timer fired early, or a signal arrived twice")
	}

	var senders shell.Group
	var mu sync.Mutex
	queue, sum := make(chan int, 1), 0
	for _, n := range []int{1, 2, 4} {
		senders.Go(env, func() {
			env.Lock(&mu)
			defer mu.Unlock()
			shell.Send(env, queue, n, nil)
		})
	}
	for range 3 {
		n, _ := shell.Recv(env, queue, nil)
		sum += n
	}
	senders.Wait(env)
	if _, more := shell.Recv(env, queue, ctx.Done()); more || sum != 7 {
		t.Errorf("received a sum of %d, want 7; more: %v", sum, more)
	}
}

func TestTasksEndWithTheirRun(t *testing.T) {
	w, unwound := twoSites(), false
	h := w.newHost("test")
	h.Go(func() {
		defer func() { unwound = recover() == nil }()
		h.env.Wait()
		t.Error("a wait for nothing returned")
	})
	w.run(sec)
	if w.endTasks(); !unwound {
		t.Error("the task was not unwound, or could have recovered")
	}
}
