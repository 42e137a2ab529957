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
