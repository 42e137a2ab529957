package registration

import (
	"testing"

	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
	"lockstep/testkit/laws"
)

var (
	owner    = Sender{Principal: "User:owner", Binds: true}
	intruder = Sender{Principal: "User:intruder", Binds: true}
)

func (l *ledger) registerAs(from Sender, c RegisterTopic) perr.Code {
	l.t.Helper()
	c.Sender = from
	return l.register(c).Code
}

func TestOnlyTheBoundPrincipalActsForAMirror(t *testing.T) {
	syncAll := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}
	for name, bind := range map[string]func(*ledger){
		"by a topic":   func(l *ledger) { l.registerAs(owner, register(1, 0)) },
		"by a pattern": func(l *ledger) { l.do(RegisterPatterns{Key: dst, Selection: syncAll, CanGate: true, Sender: owner}) },
		"after an upgrade": func(l *ledger) {
			l.register(register(1, 0))
			l.do(AdoptMirror{Key: dst, Sender: owner})
		},
		"by an operator": func(l *ledger) {
			l.registerAs(intruder, register(1, 0))
			l.do(RebindMirror{Mirror: "m", Principal: owner.Principal})
		},
		"forgotten but still gating": func(l *ledger) {
			l.registerAs(owner, register(1, 0))
			l.do(ReleaseMirror{Mirror: "m", Forget: true, AfterLease: true, Lease: 1e9})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(t)
			bind(l)
			if got := last[PublishLedger](t, l.effects).Ledger.Principals[dst]; got != owner.Principal {
				t.Fatalf("published principal %q", got)
			}
			laws.Check(t, Machine(), "src", l.script)
			l.restart()
			journaled, leave := len(l.journal), unregister(9)
			leave.Sender = intruder
			l.do(AdoptMirror{Key: dst, Sender: intruder})
			l.do(RebindMirror{Mirror: "m", Principal: intruder.Principal, DryRun: true})
			for request, code := range map[string]perr.Code{
				"register":   l.registerAs(intruder, register(8, 0)),
				"anonymous":  l.registerAs(Sender{Principal: "User:ANONYMOUS"}, register(8, 0)),
				"unregister": l.unregister(leave).Code,
				"patterns":   last[PatternsAnswered](t, l.do(RegisterPatterns{Key: dst, Sender: intruder})).Code,
				"takeover":   last[SupersedeAnswered](t, l.do(SupersedeTopic{Key: dst, Topic: topicA, Mode: ModeFailover, Era: 1, Source: source("a"), Sender: intruder})).Code,
			} {
				if code != perr.ClusterAuthorizationFailed {
					t.Errorf("%s: %s", request, code)
				}
			}
			if len(l.journal) != journaled {
				t.Error("a denied request was journaled")
			}
			if leave.Sender = owner; l.unregister(leave).Code != perr.None || l.gates(topicA) != 0 {
				t.Error("the bound principal cannot unregister")
			}
		})
	}
}

func TestRefusedAndForgottenMirrorsAreUnbound(t *testing.T) {
	l := newLedger(t)
	refused := register(1, 0)
	refused.CanGate = false
	l.registerAs(intruder, refused)
	if code := l.registerAs(owner, register(2, 0)); code != perr.None {
		t.Fatalf("after another principal's refused registration: %s", code)
	}
	l.release()
	if code := l.registerAs(intruder, register(3, 1)); code != perr.ClusterAuthorizationFailed {
		t.Fatalf("after a release: %s", code)
	}
	l.do(ReleaseMirror{Mirror: "m", Forget: true})
	if code := l.registerAs(intruder, register(3, 2)); code != perr.None || l.s.ledger().Admits(dst, owner.Principal) {
		t.Fatalf("after --forget: %s, bound to %v", code, l.s.principals())
	}
}
