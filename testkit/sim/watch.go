package sim

import (
	"bytes"
	"path"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/perr"
)

type (
	controllerActor   = actor[controller.State, controller.Command, controller.Event, controller.Effect]
	registrationActor = actor[registration.State, registration.Command, registration.Event, registration.Effect]
	mirrorActor       = actor[mirror.State, mirror.Command, mirror.Event, mirror.Effect]
	partitionActor    = actor[partition.State, partition.Command, partition.Event, partition.Effect]
	highwaterActor    = actor[highwater.State, highwater.Command, highwater.Event, highwater.Effect]
)

// actor is the oracles' view of a shipped actor.
type actor[S, C, E, F any] struct {
	*shell.Ref[C]
	home    *process
	spec    *shell.Spec[S, C, E, F]
	box     *mailbox
	journal failable
	state   *S // nil while it replays, and once it has stopped or lost its volume
	issued  journal.Seq
	appends int
}

type failable interface{ Err() error }

// Spawning attaches the oracles to an actor.
func (p *process) Spawning(spec, ref any) {
	switch spec := spec.(type) {
	case *shell.Spec[controller.State, controller.Command, controller.Event, controller.Effect]:
		p.beginTerm(spec.Journal)
		p.hosted.controller = watch(p, spec, ref)
		before(&spec.Perform, func(f controller.Effect) {
			if e, ok := f.(controller.Publish); ok {
				p.published(e.Facts)
			}
		})
	case *shell.Spec[registration.State, registration.Command, registration.Event, registration.Effect]:
		p.watchRegistration(watch(p, spec, ref))
	case *shell.Spec[mirror.State, mirror.Command, mirror.Event, mirror.Effect]:
		p.watchMirror(watch(p, spec, ref))
	case *shell.Spec[partition.State, partition.Command, partition.Event, partition.Effect]:
		p.replicaNamed(spec.ID).watchPartition(watch(p, spec, ref))
	case *shell.Spec[highwater.State, highwater.Command, highwater.Event, highwater.Effect]:
		p.replicaNamed(spec.ID).watchHighWatermark(watch(p, spec, ref))
	case *shell.Spec[group.State, group.Command, group.Event, group.Effect]:
		watch(p, spec, ref)
	case *shell.Spec[transaction.State, transaction.Command, transaction.Event, transaction.Effect]:
		watch(p, spec, ref)
	}
}

func watch[S, C, E, F any](p *process, spec *shell.Spec[S, C, E, F], ref any) *actor[S, C, E, F] {
	a := &actor[S, C, E, F]{Ref: ref.(*shell.Ref[C]), home: p, spec: spec, journal: spec.Journal.(failable), box: p.newMailbox(spec.ID)}
	started := spec.Started
	spec.Started = func(s *S, again bool) {
		if a.state = s; started != nil {
			started(s, again)
		}
	}
	spec.Journal = watchedJournal{spec.Journal, a.appended}
	a.box.ended = func(bool) { a.state = nil }
	before(&spec.Lost, func(error) { a.state = nil })
	p.audits = append(p.audits, a.checkReplay)
	return a
}

// before makes a hook, which may be nil, call see first.
func before[T any](hook *func(T), see func(T)) {
	next := *hook
	*hook = func(value T) {
		if see(value); next != nil {
			next(value)
		}
	}
}

func (a *actor[S, C, E, F]) beforeDecide(see func(C)) {
	decide := a.spec.Machine.Decide
	a.spec.Machine.Decide = func(s *S, now core.Now, cmd C) core.Outcome[E, F] {
		see(cmd)
		return decide(s, now, cmd)
	}
}

type watchedJournal struct {
	journal.Journal
	appended func(journal.Seq)
}

func (j watchedJournal) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	seq := j.Journal.Append(s, entries, done)
	j.appended(seq)
	return seq
}

// appended asks for snapshots far more often than a real volume does.
func (a *actor[S, C, E, F]) appended(seq journal.Seq) {
	a.issued = seq
	if a.appends++; a.appends%a.home.world.options.SnapshotEvery == 0 {
		a.home.Go(a.Snapshot)
	}
}

// checkReplay verifies that replaying the stream gives the live state, if all of it is durable (I49).
func (a *actor[S, C, E, F]) checkReplay() {
	if a.state == nil || a.Durable() < a.issued || a.journal.Err() != nil {
		return
	}
	m := a.spec.Machine
	state := m.Init(a.ID())
	err := a.spec.Journal.Replay(a.spec.Stream, func(snapshot []byte) (err error) {
		state, err = m.Restore(a.ID(), snapshot)
		return err
	}, func(_ journal.Seq, entry core.Entry) error {
		ev, err := m.Decode(entry)
		if err == nil {
			m.Apply(state, ev)
		}
		return err
	})
	switch {
	case err != nil:
		a.home.world.found("I51", "%s: %s cannot be replayed: %v", a.home.site.id, a.ID(), err)
	case !bytes.Equal(m.Snapshot(a.state), m.Snapshot(state)):
		a.home.world.found("I49", "%s: a replay of %s differs from its live state", a.home.site.id, a.ID())
	}
}

func (p *process) watchMirror(a *mirrorActor) {
	name := core.MirrorName(path.Base(string(a.spec.Stream)))
	p.hosted.mirrors[name] = a
	if p.world.ops != nil {
		before(&a.spec.Perform, func(f mirror.Effect) {
			if e, ok := f.(mirror.Publish); ok {
				p.published(e.Facts)
			}
		})
		if p.site.paired() && name == pairMirror {
			p.world.ops.model.watchFailovers(a)
		}
		return
	}
	a.beforeDecide(func(cmd mirror.Command) {
		step, _ := cmd.(mirror.StepAnswered)
		for _, fence := range step.Fences {
			if fence.OK && !p.deposed() {
				p.world.oracle.fenced(p.site, fence.ID, fence.LEO)
			}
		}
	})
	before(&a.spec.Observe, func(ev mirror.Event) {
		if !p.deposed() {
			p.world.oracle.mirrorMoves(p.site, ev)
			p.world.oracle.noted(p.site, ev)
		}
	})
	before(&a.spec.Perform, func(f mirror.Effect) {
		if p.deposed() {
			return
		}
		if e, ok := f.(mirror.Publish); ok {
			p.published(e.Facts)
		} else if e, ok := f.(mirror.RunStep); ok {
			for _, reset := range e.Resets {
				p.world.oracle.reset(p.site, reset.ID, reset.Keep)
			}
		}
	})
}

func (p *process) watchRegistration(a *registrationActor) {
	w, o := p.world, p.world.oracle
	p.hosted.registration = a
	if w.ops != nil {
		before(&a.spec.Perform, func(f registration.Effect) {
			if e, ok := f.(registration.Publish); ok {
				p.published(e.Facts)
			}
		})
		before(&a.spec.Observe, func(ev registration.Event) { w.ops.model.noteRelease(p.site, ev) })
		return
	}
	before(&a.spec.Perform, func(f registration.Effect) {
		if p.deposed() {
			return
		}
		if e, ok := f.(registration.Publish); ok {
			o.handsOver(p, e.Facts)
			o.letsGo(p, e.Facts)
			p.published(e.Facts)
		} else if e, ok := f.(registration.NotifyReleased); ok && w.siteNamed(e.Key.Cluster) != nil {
			o.releasedAt(w.siteNamed(e.Key.Cluster), e.Number, e.Topics)
		}
	})
	if w.story != nil {
		return
	}
	before(&a.spec.Observe, func(ev registration.Event) {
		if !p.deposed() && p.site.index == 0 {
			o.ledgerMoves(p, ev)
			o.ledgerEvent(ev)
		}
	})
	answered := map[core.RequestID]func(){}
	a.beforeDecide(func(cmd registration.Command) {
		if c, ok := cmd.(registration.RegisterTopic); ok {
			answered[c.Ref] = func() { o.answered(w.siteNamed(c.Key.Cluster), c.Topic, c.Generation) }
		} else if c, ok := cmd.(registration.UnregisterTopic); ok {
			answered[c.Ref] = func() { o.answered(w.siteNamed(c.Key.Cluster), c.Topic, c.Generation) }
		}
	})
	before(&a.spec.Replying, func(f registration.Effect) {
		if e, ok := f.(registration.RegisterAnswered); ok && e.Newest == 0 && e.Code != perr.UnknownTopicId {
			answered[e.Ref]()
		} else if e, ok := f.(registration.UnregisterAnswered); ok && e.Newest == 0 && e.Code != perr.UnknownTopicId {
			answered[e.Ref]()
		}
	})
}
