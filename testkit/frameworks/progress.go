package frameworks

import (
	"fmt"
	"time"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/internal/chaos"
	"lockstep/testkit/jvm"
)

// disturb injects faults until the time is over, each followed by proof that new lines come out.
func (r *run) disturb(s *chaos.Sites) {
	faults := chaos.NewSchedule(chaos.Script("no fault", func() {}))
	if !r.Calm {
		faults = s.Schedule("stop-broker,kill-and-restart", chaos.Script("kill-framework", func() { r.under.kill(r) }))
		r.faults = s.Injected
	}
	r.pass("the start")
	s.Run(chaos.Plan{Faults: faults, While: chaos.For(r.Minutes), Interval: r.Pause, Longest: r.Pause, Recover: r.pass})
}

// pass waits until more lines come out than had when the fault was over.
func (r *run) pass(what string) {
	began, was := time.Now(), r.under.out()
	r.await("lines come out after "+what, func() (string, bool) {
		now := r.under.out()
		return fmt.Sprintf("%d lines, as before", now), now > was
	})
	r.longest = max(r.longest, time.Since(began))
}

// stall is how long nothing may change: a JVM on a busy machine takes minutes to its first request.
const stall = 5 * time.Minute

// await is patient as long as something changes.
func (r *run) await(what string, look func() (string, bool)) {
	last, since := "", time.Now()
	for {
		seen, ok := look()
		if ok {
			return
		}
		if seen != last {
			last, since = seen, time.Now()
		}
		if time.Since(since) > stall {
			r.job.Fatalf("%s: nothing changed for %s; last seen: %s", what, stall, seen)
		}
		dc.Sleep(r.job.Context(), 50*time.Millisecond)
	}
}

// awaitFrom is await for something that a program must do. It fails as soon as the program has ended.
func (r *run) awaitFrom(program *jvm.Program, log, what string, look func() (string, bool)) {
	r.await(what, func() (string, bool) {
		if err, ended := program.Ended(); ended {
			r.job.Fatalf("%s ended: %v; its log is %s", r.name, err, log)
		}
		return look()
	})
}
