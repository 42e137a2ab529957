package registration

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/testkit/laws"
)

// ledger drives the machine as the shell does and holds it to the laws of every machine at each step.
type ledger struct {
	t       *testing.T
	s       *State
	shadow  *State // gets the same events, and decides nothing
	changed Ledger // as IncrementalMachine has published it
	now     core.Now
	journal []core.Entry
	script  []laws.Step[Command]
	effects []Effect // of the newest command: early, then late
	early   []Effect
}

func newLedger(t *testing.T) *ledger {
	return &ledger{t: t, s: Machine().Init("src"), shadow: Machine().Init("src"), now: core.Now{Mono: 1e9, Wall: 1e12}}
}

// registered is a ledger with which dst has registered topic a, in generation 1.
func registered(t *testing.T) *ledger {
	l := newLedger(t)
	l.register(register(1, 0))
	return l
}

func (l *ledger) do(cmd Command) []Effect {
	l.t.Helper()
	m := Machine()
	l.script = append(l.script, laws.Step[Command]{Now: l.now, Cmd: cmd})
	out, incremental := m.Decide(l.s, l.now, cmd), IncrementalMachine().Decide(l.s, l.now, cmd)
	if !reflect.DeepEqual(l.shadow, l.s) {
		l.t.Fatalf("Decide(%#v) changed the state", cmd)
	}
	l.journal = append(l.journal, laws.Apply(l.t, m, l.s, out.Events)...)
	laws.Apply(l.t, m, l.shadow, out.Events)
	l.changed = published(l.changed, incremental.Late)
	if want := l.s.ledger(); !maps.Equal(l.changed.Entries, want.Entries) || has[PublishLedger](out.Late) && !reflect.DeepEqual(l.changed, want) {
		l.t.Fatalf("after %#v the changes add up to\n%+v, want\n%+v", cmd, l.changed, want)
	}
	l.early = out.Early
	l.effects = append(append([]Effect{}, out.Early...), out.Late...)
	return l.effects
}

// restart forgets soft state and everything said; the ledger comes back from its journal, once from its
// beginning and once from a snapshot in the middle.
func (l *ledger) restart() {
	l.t.Helper()
	m := Machine()
	full := laws.Recover(l.t, m, "src", l.journal)
	if !bytes.Equal(m.Snapshot(full), m.Snapshot(l.s)) {
		l.t.Fatal("replay and the live state differ")
	}
	l.s, l.shadow, l.changed = full, laws.Recover(l.t, m, "src", l.journal), full.ledger()
}

// published is the ledger after the effects.
func published(l Ledger, effects []Effect) Ledger {
	for _, effect := range effects {
		if whole, ok := effect.(PublishLedger); ok {
			l = whole.Ledger
		} else if change, ok := effect.(ChangeLedger); ok {
			l = l.With(change)
		}
	}
	return l
}

var (
	dst    = core.MirrorKey{Cluster: "dst", Mirror: "m"}
	topicA = core.TopicID{1}
	topicB = core.TopicID{2}
	data1  = core.Incarnation{1}
	data2  = core.Incarnation{2}
)

func source(name string) Source { return Source{Known: true, Name: name, Partitions: 2} }

func register(g core.Generation, echo core.ReleaseNumber) RegisterTopic {
	return RegisterTopic{
		Key: dst, Topic: topicA, Name: "a", Generation: g, Echo: echo, Recovery: echo != 0,
		Incarnation: data1, MinISR: 2, Path: []core.ClusterID{"dst"}, CanGate: true, Source: source("a"),
	}
}

func unregister(g core.Generation) UnregisterTopic {
	return UnregisterTopic{Key: dst, Topic: topicA, Name: "a", Generation: g, Source: source("a")}
}

func (l *ledger) register(c RegisterTopic) RegisterAnswered {
	l.t.Helper()
	return last[RegisterAnswered](l.t, l.do(c))
}

func (l *ledger) unregister(c UnregisterTopic) UnregisterAnswered {
	l.t.Helper()
	return last[UnregisterAnswered](l.t, l.do(c))
}

func (l *ledger) release(topics ...core.TopicID) ReleaseAnswered {
	l.t.Helper()
	return last[ReleaseAnswered](l.t, l.do(ReleaseMirror{Mirror: "m", Topics: topics}))
}

// gates is how many mirrors the topic waits for.
func (l *ledger) gates(topic core.TopicID) int { return len(l.s.registrations()[topic].Gates) }

func last[E any](t *testing.T, effects []Effect) E {
	t.Helper()
	for i := len(effects) - 1; i >= 0; i-- {
		if e, ok := effects[i].(E); ok {
			return e
		}
	}
	var none E
	t.Fatalf("no %T in %#v", none, effects)
	return none
}

func has[E any](effects []Effect) bool { return position[E](effects) >= 0 }

func position[E any](effects []Effect) int {
	return slices.IndexFunc(effects, func(e Effect) bool { _, ok := e.(E); return ok })
}

func (s *State) registrations() map[core.TopicID]image.Registrations {
	return s.registrationsOf(s.known())
}
