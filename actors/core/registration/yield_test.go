package registration

import (
	"testing"

	"lockstep/actors/core"
)

func TestTopicsYieldInOneDecision(t *testing.T) {
	l := registered(t)
	kept, other := core.TopicID{0xc}, core.TopicID{0xd}
	for name, topic := range map[string]core.TopicID{"kept": kept, "other": other} {
		c := register(1, 0)
		c.Topic, c.Name, c.Source = topic, name, source(name)
		l.register(c)
	}
	yield := YieldTopics{Topics: []core.TopicID{topicA, {0xe}, other}}
	if facts := last[Publish](t, l.do(yield)).Facts; len(facts) != 2 || l.gates(topicA)+l.gates(other) != 0 || l.gates(kept) != 1 {
		t.Fatalf("published %+v, and %+v is left", facts, l.s.registrations())
	}
	if effects := l.do(yield); len(effects) != 0 {
		t.Errorf("a repeated yield has the effects %+v", effects)
	}
}

func TestLedgerShowsThatAReleasePrecededAYield(t *testing.T) {
	l := registered(t)
	number := l.release(topicA).Number
	yielded := func() bool {
		l.restart()
		return l.s.ledger().Entries[l.s.keysOf(topicA)[0]].Yielded
	}
	before := yielded()
	if l.do(YieldTopic{Topic: topicA}); before || !yielded() || len(l.do(YieldTopic{Topic: topicA})) != 0 {
		t.Fatalf("yielded: %v before and %v after, or a repeated yield has effects", before, yielded())
	}
	recovery := register(2, number)
	recovery.Recovery = true
	if answer := l.register(recovery); yielded() {
		t.Errorf("still yielded after %+v", answer)
	}
}

func TestYieldKeepsAPromisedGateForTheLease(t *testing.T) {
	l := newLedger(t)
	l.do(Resume{Lease: lease, Promise: true})
	epoch := l.register(register(1, 0)).Epoch
	l.published(l.do(YieldTopic{Topic: topicA}))
	if l.s.ledger().Confirms(dst, topicA, epoch) || len(l.do(YieldTopic{Topic: topicA})) != 0 {
		t.Fatalf("the registration has not ended once: %+v", l.s.registrations())
	}
	if l.pass(lease); l.gates(topicA) != 1 {
		t.Fatal("the gate went while the mirror could claim RPO 0")
	}
	if l.pass(lease / 10); l.gates(topicA) != 0 || len(l.s.registrations()[topicA].Released) != 0 {
		t.Fatalf("after the lease: %+v", l.s.registrations()[topicA])
	}
}

func TestYieldDoesNotShortenAReleaseAfterTheLease(t *testing.T) {
	l := newLedger(t)
	l.do(Resume{Lease: lease})
	l.register(register(1, 0))
	l.releaseAfterLease(topicA)
	l.pass(lease / 2)
	l.published(l.do(YieldTopic{Topic: topicA}))
	if l.pass(lease / 2); l.gates(topicA) != 1 {
		t.Fatal("the gate went within the lease")
	}
	if l.pass(lease); l.gates(topicA) != 0 {
		t.Fatalf("after the lease: %+v", l.s.registrations()[topicA])
	}
}
