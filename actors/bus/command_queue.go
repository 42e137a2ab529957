package bus

import (
	"context"
	"slices"
	"time"
)

// commandQueue holds at most one attempt per topic. A newer one takes the place of the older, which is never sent.
// Bus.mu guards it.
type commandQueue struct {
	workers int
	order   []question
	waiting map[question]queuedCommand
}

type queuedCommand struct {
	deadline time.Time // includes the time in the queue: a stop's Unregister must not leave late
	repeated bool      // the mirror sends it again if it is dropped
	run      func(context.Context) error
}

// begin runs a command as soon as fewer than maxAsking are in flight.
func (b *Bus) begin(about question, limit time.Duration, repeated bool, run func(context.Context) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q, cmd := &b.commands, queuedCommand{b.env.Now().Add(limit), repeated, run}
	switch _, queued := q.waiting[about]; {
	case b.closed || limit <= 0:
		b.count.expired.Add(1)
	case q.workers < maxAsking:
		q.workers++
		b.running.Go(b.env, func() {
			for more := true; more; {
				about, cmd, more = b.nextCommand(about, b.runCommand(cmd))
			}
		})
	case queued:
		b.count.expired.Add(1)
		q.waiting[about] = cmd
	default:
		if q.waiting == nil {
			q.waiting = map[question]queuedCommand{}
		}
		q.order, q.waiting[about] = append(q.order, about), cmd
	}
}

func (b *Bus) runCommand(cmd queuedCommand) error {
	left := b.env.Until(cmd.deadline)
	if left <= 0 {
		b.count.expired.Add(1)
		return context.DeadlineExceeded
	}
	b.count.requests.Add(1)
	ctx, cancel := b.env.WithTimeout(b.ctx, left)
	defer cancel()
	if err := cmd.run(ctx); err != nil {
		b.count.expired.Add(1)
		b.options.Log.Debug("no response to a registration request", "error", err)
		return err
	}
	b.count.requestAnswers.Add(1)
	return nil
}

// nextCommand takes the oldest waiting command, or retires the worker. err is the result of its previous one.
func (b *Bus) nextCommand(previous question, err error) (about question, cmd queuedCommand, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := &b.commands
	if unsent(err) { // the source is down, and dialling it once per topic would slow a failover
		q.order = slices.DeleteFunc(q.order, func(other question) bool {
			drop := other.mirror == previous.mirror && q.waiting[other].repeated
			if drop {
				b.count.expired.Add(1)
				delete(q.waiting, other)
			}
			return drop
		})
	}
	if b.closed || len(q.order) == 0 {
		q.workers--
		return about, cmd, false
	}
	about, q.order = q.order[0], q.order[1:]
	cmd = q.waiting[about]
	delete(q.waiting, about)
	return about, cmd, true
}
