package registration

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/testkit/laws"
)

func registerTopic(id core.TopicID) RegisterTopic {
	c := register(1, 0)
	c.Topic = id
	return c
}

func TestADecisionAboutOneTopicPublishesOnlyItsEntry(t *testing.T) {
	l := registered(t)
	out := IncrementalMachine().Decide(l.s, l.now, registerTopic(topicB))
	want := map[LedgerKey]LedgerEntry{{dst, topicB}: {Epoch: 2}}
	if got := last[ChangeLedger](t, out.Late).Ledger.Entries; !reflect.DeepEqual(got, want) || has[PublishLedger](out.Late) {
		t.Fatalf("published %+v", out.Late)
	}
}

func TestMergedPublicationsKeepTheLedgerAheadOfItsFacts(t *testing.T) {
	topicC := core.TopicID{3}
	for name, row := range map[string]struct {
		commands []Command
		want     string
	}{
		"different topics share one": {
			[]Command{registerTopic(topicA), registerTopic(topicB), registerTopic(topicC)},
			"[ledger 3 facts reply reply reply]"},
		"a topic's second one stays apart": {
			[]Command{registerTopic(topicA), registerTopic(topicB), DropTopic{topicA}, registerTopic(topicC)},
			"[ledger 2 facts reply reply ledger 2 facts reply]"},
		"none passes a notice": {
			[]Command{registerTopic(topicA), ReleaseMirror{Mirror: "m", Topics: []core.TopicID{topicA}}, registerTopic(topicB)},
			"[ledger 1 facts reply ledger 1 facts registration.NotifyReleased reply ledger 1 facts reply]"},
	} {
		m := IncrementalMachine()
		s := m.Init("src")
		var effects []Effect
		for _, c := range row.commands {
			effects = append(effects, laws.Do(m, s, core.Now{}, c).Late...)
		}
		merged := MergePublications(slices.Clone(effects))
		var got []string
		for _, effect := range merged {
			word := fmt.Sprintf("%T", effect)
			if _, ok := effect.(ChangeLedger); ok {
				word = "ledger"
			} else if e, ok := effect.(Publish); ok {
				word = fmt.Sprint(len(e.Facts), " facts")
			} else if _, ok := effect.(core.Reply); ok {
				word = "reply"
			}
			got = append(got, word)
		}
		if fmt.Sprint(got) != row.want {
			t.Errorf("%s: got %v, want %s", name, got, row.want)
		}
		if got, want := published(Ledger{}, merged), s.ledger(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the ledger is %+v, want %+v", name, got, want)
		}
	}
}
