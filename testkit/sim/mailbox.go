package sim

import protoactor "github.com/asynkron/protoactor-go/actor"

// mailbox is a protoactor mailbox that handles one message per step, so that anything else may run between two.
type mailbox struct {
	home         *process
	hash         uint64
	invoker      protoactor.MessageInvoker
	user, system []any
	suspended    bool
	busy         bool               // a step is scheduled or running
	slow         int64              // until then every step is late
	stuck        int64              // until then it takes no step
	ended        func(stopped bool) // called before the actor restarts or stops; optional
	step         func()
}

// injectedPanic is a message that no actor knows, which makes the shell panic.
type injectedPanic struct{}

func (p *process) newMailbox(id string) *mailbox {
	m := &mailbox{home: p, hash: hashName(id)}
	handle := m.handle
	m.step = func() {
		if wait := m.stuck - p.world.now; wait > 0 {
			p.after(min(wait, 100*ms), m.step)
		} else {
			p.run(handle)
		}
	}
	p.boxes = append(p.boxes, m)
	return m
}

// Mailbox returns the mailbox that Spawning has just made for a watched actor, or else a new one.
func (p *process) Mailbox(id string) protoactor.Mailbox {
	if n := len(p.boxes); n > 0 && p.boxes[n-1].hash == hashName(id) && p.boxes[n-1].invoker == nil {
		return p.boxes[n-1]
	}
	return p.newMailbox(id)
}

func (m *mailbox) RegisterHandlers(i protoactor.MessageInvoker, _ protoactor.Dispatcher) {
	m.invoker = i
}
func (m *mailbox) Start()                {}
func (m *mailbox) UserMessageCount() int { return len(m.user) }

func (m *mailbox) PostUserMessage(message any) {
	m.user = append(m.user, message)
	m.schedule()
}

func (m *mailbox) PostSystemMessage(message any) {
	m.system = append(m.system, message)
	m.schedule()
}

func (m *mailbox) schedule() {
	if m.busy || len(m.system) == 0 && (m.suspended || len(m.user) == 0) {
		return
	}
	w := m.home.world
	delay := w.stepDelay()
	if m.slow > w.now {
		delay = within(w.sched, ms, 30*ms)
	}
	m.busy = true
	m.home.after(delay, m.step)
}

func (m *mailbox) handle() {
	m.home.world.steps++
	m.home.world.mix(m.hash)
	if len(m.system) > 0 {
		m.handleSystem(pop(&m.system))
	} else {
		m.handleUser(pop(&m.user))
	}
	m.busy = false
	m.schedule()
}

func (m *mailbox) handleSystem(message any) {
	switch message.(type) {
	case *protoactor.SuspendMailbox, *protoactor.ResumeMailbox:
		_, m.suspended = message.(*protoactor.SuspendMailbox)
		return
	case *protoactor.Restart, *protoactor.Stop:
		if _, stopped := message.(*protoactor.Stop); m.ended != nil {
			m.ended(stopped)
		}
	}
	m.invoker.InvokeSystemMessage(message)
}

// handleUser passes an injected panic to the shell's supervisor. Any other panic fails the run.
func (m *mailbox) handleUser(message any) {
	switch message := message.(type) {
	case delivery:
		message()
		return
	case injectedPanic:
		defer func() {
			if reason := recover(); reason != nil {
				m.invoker.EscalateFailure(reason, message)
			}
		}()
	}
	m.invoker.InvokeUserMessage(message)
}

func pop[T any](queue *[]T) T {
	first := (*queue)[0]
	if len(*queue) == 1 {
		*queue = (*queue)[:0]
	} else {
		*queue = (*queue)[1:]
	}
	return first
}
