package registration

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// patternSource is a ledger together with the image that its facts build.
type patternSource struct {
	*ledger
	img    *image.Image
	topics []NamedTopic
}

// newPatternSource has topic b, then the SYNC pattern ".*", then topic a.
func newPatternSource(t *testing.T) *patternSource {
	p := &patternSource{ledger: newLedger(t), img: image.Empty()}
	p.create(NamedTopic{topicB, "b"})
	p.run(p.request())
	p.create(NamedTopic{topicA, "a"})
	return p
}

func (p *patternSource) create(topic NamedTopic) {
	p.topics = append(p.topics, topic)
	p.img = image.Apply(p.img, image.TopicChanged{Topic: image.Topic{ID: topic.ID, Name: topic.Name}})
}

func (p *patternSource) request() RegisterPatterns {
	return RegisterPatterns{Key: dst, Revision: p.s.patterns[dst].Revision, CanGate: true, Topics: p.topics,
		Selection: pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}}
}

func (p *patternSource) run(cmd Command) []Effect {
	effects := p.do(cmd)
	for _, e := range effects {
		if publish, ok := e.(Publish); ok {
			p.img = image.ApplyAll(p.img, publish.Facts)
		}
	}
	return effects
}

func (p *patternSource) crash() {
	p.restart()
	topics := p.topics
	p.img, p.topics = image.Empty(), nil
	p.run(Resume{Topics: []core.TopicID{topicA, topicB}})
	for _, topic := range topics {
		p.create(topic)
	}
}

func (p *patternSource) closed(id core.TopicID) bool { return slices.Contains(p.img.Awaited(id), dst) }

func TestNewTopicIsClosedOrGatedAtEveryCrashPoint(t *testing.T) {
	steps := []func(*patternSource){
		func(*patternSource) {},
		func(p *patternSource) { c := p.request(); c.Session = 2; p.run(c) },
		func(p *patternSource) { c := p.request(); c.Selection.Exclude = []string{"x"}; p.run(c) },
		func(p *patternSource) { c := register(1, 0); c.CanGate = false; p.run(c) },
		func(p *patternSource) { p.run(register(2, 0)) },
	}
	for crashes := range 1 << len(steps) {
		p := newPatternSource(t)
		for i, step := range steps {
			if step(p); crashes&(1<<i) != 0 {
				p.crash()
			}
			if gated := len(p.img.Sync[topicA].Gates) > 0; gated == p.closed(topicA) || p.closed(topicB) {
				t.Fatalf("crashes %05b, step %d: new topic gated=%v closed=%v, old topic closed=%v", crashes, i, gated, p.closed(topicA), p.closed(topicB))
			}
		}
	}
}

func TestAwaitedTopicOpens(t *testing.T) {
	awaited := []NamedTopic{{topicA, "a"}}
	for name, open := range map[string]func(*patternSource){
		"mirror released": func(p *patternSource) { p.run(ReleaseMirror{Mirror: "m"}) },
		"topic released": func(p *patternSource) {
			p.run(ReleaseMirror{Mirror: "m", Topics: []core.TopicID{topicA}, Awaited: awaited})
		},
		"excluded":   func(p *patternSource) { c := p.request(); c.Selection.Exclude = []string{"a"}; p.run(c) },
		"withdrawn":  func(p *patternSource) { c := p.request(); c.Selection.Rules = nil; p.run(c) },
		"declined":   func(p *patternSource) { c := p.request(); c.Declined = []core.TopicID{topicA}; p.run(c) },
		"unreadable": func(p *patternSource) { c := p.request(); c.Reader.Restricted = true; p.run(c) },
		"demoted":    func(p *patternSource) { p.run(register(1, 0)); p.run(unregister(2)) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPatternSource(t)
			if p.run(ReleaseMirror{Mirror: "m", DryRun: true, Awaited: awaited}); !p.closed(topicA) {
				t.Fatal("the topic is open after a dry run")
			}
			if open(p); p.closed(topicA) {
				t.Fatal("the topic is still closed")
			}
			if p.crash(); p.closed(topicA) {
				t.Fatal("a restart closed the topic again")
			}
		})
	}
}

func TestDelayedPatternRequestDoesNotUndoRelease(t *testing.T) {
	p := newPatternSource(t)
	delayed := p.request()
	p.run(ReleaseMirror{Mirror: "m"})
	p.run(delayed)
	p.create(NamedTopic{core.TopicID{3}, "c"})
	if p.closed(core.TopicID{3}) {
		t.Fatal("a request from before the release gates new topics")
	}
	p.run(ReleaseMirror{Mirror: "m", Hold: true})
	if a := last[PatternsAnswered](t, p.run(p.request())); a.Code != perr.MirrorSyncReleasedRequiresFreshPromotion {
		t.Fatalf("on hold: %+v", a)
	}
	p.run(LiftHold{Mirror: "m"})
	p.run(p.request())
	p.create(NamedTopic{core.TopicID{4}, "d"})
	if p.closed(core.TopicID{3}) || !p.closed(core.TopicID{4}) {
		t.Fatal("only topics created after the recovery must be closed")
	}
	entries := len(p.journal)
	if p.run(p.request()); len(p.journal) != entries {
		t.Fatal("an unchanged request was journaled")
	}
}

func TestSourceKeepsThePatternsThatARestoredMirrorHasLost(t *testing.T) { // C18
	p := newPatternSource(t)
	register := func(editedMs int64, takesNewer bool, texts ...string) *pattern.Edit {
		c := p.request()
		c.EditedMs, c.TakesNewer, c.Selection.Rules = editedMs, takesNewer, nil
		for _, text := range texts {
			c.Selection.Rules = append(c.Selection.Rules, pattern.Rule{Pattern: text, Action: pattern.Sync})
		}
		effects := p.run(c)
		return effects[len(effects)-1].(PatternsAnswered).Newer
	}
	register(20, true, "a", "b")
	p.crash()
	if newer := register(10, true, "a"); newer == nil || newer.AtMs != 20 || !slices.Equal(newer.Sync, []string{"a", "b"}) {
		t.Errorf("the restored mirror is given %+v", newer)
	}
	ended := p.request()
	ended.EditedMs, ended.TakesNewer, ended.Selection.Rules, ended.NoTakeover = 10, true, nil, true
	if got := last[PatternsAnswered](t, p.run(ended)); got.Code != perr.RequestTimedOut {
		t.Errorf("the end of the patterns from a backup, without a takeover, gets %+v", got)
	}
	if register(30, true, "a") != nil || register(10, true) != nil {
		t.Error("a later change, or the end of all patterns, is refused")
	}
	if register(40, true, "a"); register(0, false, "b") != nil {
		t.Error("a mirror of release 0.3 is refused")
	}
}
