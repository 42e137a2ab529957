package sim

import (
	"iter"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"lockstep/actors/shell"
)

// host schedules the tasks of one process or client. Tasks are coroutines, so only one runs at a time.
type host struct {
	shell.Simulator // a process supplies the methods for actors; a client has no actors

	world       *world
	site        *site    // nil for a client, which is next to whichever site it dials
	machine     *machine // likewise nil
	env         shell.Env
	random      *rand.Rand
	dead        bool
	pausedUntil int64
	waiting     []waiter
	polling     bool
}

// waiter keeps the condition outside its task, so that a poll reads no task that goes on waiting.
type waiter struct {
	ready func() bool
	task  *task
}

// task is a coroutine. It is reused when its job returns.
type task struct {
	job   func()
	next  func() (struct{}, bool)
	yield func(struct{}) bool
	stop  func()
}

func (w *world) newHost(name string) *host {
	h := &host{world: w, random: stream(w.seed+w.timing, "host/%s", name)}
	h.env = shell.Simulated(h)
	return h
}

func (w *world) newTask(job func()) *task {
	if n := len(w.idle); n > 0 {
		t := w.idle[n-1]
		w.idle, t.job = w.idle[:n-1], job
		return t
	}
	t := &task{job: job}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil {
				w.found("I55", "panic: %v\n%s", p, debug.Stack())
			}
		}()
		t.yield = yield
		for more := true; more; more = yield(struct{}{}) {
			t.job()
			w.idle = append(w.idle, t)
		}
	})
	w.tasks = append(w.tasks, t)
	return t
}

// suspend returns to the scheduler. Once the run is over it ends the task instead, in a way that recover cannot stop.
func (w *world) suspend() {
	if !w.running.yield(struct{}{}) {
		runtime.Goexit()
	}
}

// endTasks frees the coroutines of a finished run. Goexit spreads to the caller of stop, which therefore needs its own goroutine.
func (w *world) endTasks() {
	for _, w.running = range w.tasks {
		var stopped sync.WaitGroup
		stopped.Go(w.running.stop)
		stopped.Wait()
	}
}

// after runs do on the scheduler, unless the host has died. A pause delays it.
func (h *host) after(d int64, do func()) { h.world.schedule(d, h, do) }

func (h *host) run(job func()) { h.resume(h.world.newTask(job)) }

func (h *host) resume(t *task) {
	h.world.running = t
	t.next()
	h.world.running = nil
	h.poll()
}

// poll soon resumes the tasks whose wait is over. Channels do not tell the scheduler when they change, so it follows every step.
func (h *host) poll() {
	if h.polling || len(h.waiting) == 0 {
		return
	}
	h.polling = true
	h.after(100*us, func() {
		h.polling = false
		h.waiting = slices.DeleteFunc(h.waiting, func(w waiter) bool {
			if !w.ready() {
				return false
			}
			h.after(h.world.stepDelay(), func() { h.resume(w.task) })
			return true
		})
	})
}

func (h *host) Go(f func()) { h.after(h.world.stepDelay(), func() { h.run(f) }) }

func (h *host) Await(ready func() bool) {
	for !ready() {
		h.waiting = append(h.waiting, waiter{ready, h.world.running})
		h.world.suspend()
	}
}

func (h *host) Wait(done <-chan struct{}) { h.env.Wait(done) }

func (h *host) sleep(d int64) {
	t := h.world.running
	h.after(d, func() { h.resume(t) })
	h.world.suspend()
}

func (h *host) Uint64() uint64 { return h.random.Uint64() }

// Now drifts with the machine's clock but never steps, like the monotonic reading of a real time.Time.
func (h *host) Now() time.Time {
	if h.site == nil {
		return time.Unix(0, epoch*ms+h.world.now)
	}
	return time.Unix(0, epoch*ms+h.machine.origin/1000+h.machine.stretch(h.world.now))
}

// trueDelay converts a duration on the host's clock to true time, rounding up.
func (h *host) trueDelay(d time.Duration) int64 {
	d = min(max(d, 0), 24*time.Hour)
	if h.site == nil {
		return int64(d)
	}
	return int64(float64(d)/(1+float64(h.machine.drift)/1e6)) + us
}

func (h *host) AfterFunc(d time.Duration, f func()) shell.Timer {
	t := &timer{host: h, f: f}
	t.Reset(d)
	return t
}

type timer struct {
	host   *host
	f      func()
	armed  bool
	due    int64
	queued int64 // when its earliest event fires, or 0; postponing a timer adds no event
}

func (t *timer) Stop() (armed bool) {
	armed, t.armed = t.armed, false
	return armed
}

func (t *timer) Reset(d time.Duration) (armed bool) {
	armed, t.armed, t.due = t.armed, true, t.host.world.now+t.host.trueDelay(d)
	if t.queued == 0 || t.due < t.queued {
		t.enqueue()
	}
	return armed
}

func (t *timer) enqueue() {
	at := t.due
	t.queued = at
	t.host.after(at-t.host.world.now, func() {
		if t.queued != at {
			return
		}
		if t.queued = 0; t.armed && t.due > at {
			t.enqueue()
		} else if t.Stop() {
			t.host.run(t.f)
		}
	})
}

// stepDelay is how long a runnable task waits for its turn under this seed's scheduler.
func (w *world) stepDelay() int64 {
	switch w.options.Scheduler {
	case schedulerBurst: // an actor usually runs until it is idle
		if w.sched.IntN(8) > 0 {
			return 200
		}
		return within(w.sched, 1*us, 300*us)
	case schedulerSlow: // long queues everywhere
		return within(w.sched, 1*us, 2*ms)
	default:
		return within(w.sched, 500, 60*us)
	}
}
