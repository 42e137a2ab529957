// Package shell is the one place where actors, machines and journals meet: decide, apply, append, and
// release what the decision promised once it is on disk.
package shell

import (
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"lockstep/actors/core"
)

// Panics that are survived: the third within panicWindow ends the process (D4). protoactor's default
// would silently stop the actor instead.
const (
	panicsToExit = 3
	panicWindow  = time.Minute
)

// System is what all actors of a process share.
type System struct {
	Env    Env
	Clock  Clock
	Logger *slog.Logger
	// Exit ends the process after a panic too many. Default: log and os.Exit(3).
	Exit func(reason string)
	// Mailbox makes the mailbox of every actor; nil is protoactor's lock-free one, its smallest. A simulated Env overrides it.
	Mailbox actor.MailboxProducer
	// Dispatcher runs mailboxes; nil is a goroutine per activation.
	Dispatcher actor.Dispatcher

	actors  *actor.ActorSystem
	request atomic.Uint64

	spawning sync.RWMutex // see sendLate

	mu     sync.Mutex
	props  *actor.Props      // shared by all actors
	hosted map[string]hosted // by pid id
	panics []int64
}

// hosted is what a system needs to start an actor, and to start it again.
type hosted struct {
	produce func(self *actor.PID) actor.Actor
	pair    *[2]*actor.PID // this actor and the one that restarts with it; optional
}

// host stands in for an actor until its first message shows which one it is. All actors can therefore share one Props,
// of which a large site would otherwise have hundreds of thousands.
type host struct {
	system *System
	guest  actor.Actor
}

func (h *host) Receive(c actor.Context) {
	s := h.system
	if h.guest == nil {
		s.mu.Lock()
		h.guest = s.hosted[c.Self().Id].produce(c.Self())
		s.mu.Unlock()
	}
	if _, stopped := c.Message().(*actor.Stopped); stopped { // before the guest reports that its name is free
		s.mu.Lock()
		delete(s.hosted, c.Self().Id)
		s.mu.Unlock()
	}
	h.guest.Receive(c)
}

// NewSystem makes an empty system. Its fields may be changed until the first Spawn.
func NewSystem(clock Clock, logger *slog.Logger) *System {
	s := &System{Clock: clock, Logger: logger, Dispatcher: &dispatcher{}, hosted: map[string]hosted{}}
	s.Exit = func(reason string) {
		s.Logger.Error("fatal error; exiting", "reason", reason)
		os.Exit(3)
	}
	// The library reports each failure at Info without its stack; the supervisor below says it better.
	quiet := slog.New(slog.DiscardHandler)
	s.actors = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
	return s
}

// NextRequest is an id that no other request of this process has.
func (s *System) NextRequest() core.RequestID { return core.RequestID(s.request.Add(1)) }

func (s *System) spawn(id string, produce func(self *actor.PID) actor.Actor) *actor.PID {
	s.mu.Lock()
	if s.props == nil || s.Env.sim != nil { // a simulated mailbox knows its actor's id
		s.props = s.newProps(id)
	}
	props := s.props
	s.hosted[id] = hosted{produce: produce}
	s.mu.Unlock()
	s.spawning.Lock()
	defer s.spawning.Unlock()
	pid, err := s.actors.Root.SpawnNamed(props, id)
	if err != nil {
		panic(fmt.Sprintf("shell: actor %s: %v", id, err))
	}
	return pid
}

// sendLate sends to an actor that may have stopped. Its pid then leads to a new actor of that name, which protoactor
// registers before its mailbox can take a message.
func (s *System) sendLate(pid *actor.PID, message any) {
	s.spawning.RLock()
	defer s.spawning.RUnlock()
	s.actors.Root.Send(pid, message)
}

func (s *System) newProps(id string) *actor.Props {
	mailbox := s.Mailbox
	if sim := s.Env.sim; sim != nil {
		mailbox = func() actor.Mailbox { return sim.Mailbox(id) }
	} else if mailbox == nil {
		mailbox = actor.UnboundedLockfree()
	}
	return actor.PropsFromProducer(func() actor.Actor { return &host{system: s} },
		actor.WithGuardian(s), actor.WithMailbox(mailbox), actor.WithDispatcher(s.Dispatcher))
}

// Pair makes two actors restart together: after a panic neither may go on with what the other forgot.
func Pair[A, B any](a *Ref[A], b *Ref[B]) {
	s := a.system
	s.mu.Lock()
	defer s.mu.Unlock()
	both := &[2]*actor.PID{a.pid, b.pid}
	for _, pid := range both {
		s.hosted[pid.Id] = hosted{produce: s.hosted[pid.Id].produce, pair: both}
	}
}

// HandleFailure is the supervision of every actor: restart it and its pair, or end the process.
func (s *System) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	now := s.Clock.Now().Mono
	s.mu.Lock()
	recent := s.panics[:0]
	for _, at := range s.panics {
		if now-at < int64(panicWindow) {
			recent = append(recent, at)
		}
	}
	s.panics = append(recent, now)
	count := len(s.panics)
	pair := s.hosted[child.Id].pair
	s.mu.Unlock()
	s.Logger.Error("actor panicked", "actor", child.Id, "reason", reason, "panics_in_a_minute", count)
	if count >= panicsToExit {
		s.Exit(fmt.Sprintf("%d panics within %s, the last in %s: %v", count, panicWindow, child.Id, reason))
		return
	}
	if pair == nil {
		supervisor.RestartChildren(child)
	} else {
		supervisor.RestartChildren(pair[:]...)
	}
}
