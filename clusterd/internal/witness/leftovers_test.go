package witness

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestSwitchoverDoesNotBringADeletedTopicBack(t *testing.T) { // C17
	run(t, func(t *testing.T, p *pair) {
		refusal := func(change func()) string {
			p.after(0, change)
			return p.east.MoveLeftoversFirst(p.east.key())
		}
		if got := refusal(func() { p.east.described.Include = []string{".*"} }); got != "" {
			t.Errorf("a topic that west only lacks is left to the failback: %s", got)
		}
		if got := refusal(func() { p.east.peerDeleted = [][16]byte{orders1} }); !strings.Contains(got, `cluster west has deleted topic "orders"`) {
			t.Errorf("after a deletion: %q", got)
		}
		if got := refusal(func() { p.east.loginErr = errors.New("no route") }); !strings.Contains(got, "no route") {
			t.Errorf("without an answer: %q", got)
		}
	})
}

func TestRestoredSiteSwitchesOverOnlyOnceAllTopicsAreCopies(t *testing.T) { // V21
	east, s := restoredSource(t)
	east.pair.linkDown = time.Now()
	for _, east.alone = range []bool{true, false} {
		for doubt, refused := range map[string]bool{behindText: true, "": false} {
			s.term.doubt = doubt
			if got := s.MoveLeftoversFirst(east.key()); strings.Contains(got, `topic "orders" comes from the backup`) != refused {
				t.Errorf("released: %t, with the doubt %q: %q", east.alone, doubt, got)
			}
		}
	}
}

func TestRestoredSiteMaySwitchOverOnceItsTopicsAreFollowed(t *testing.T) { // V21
	east, s := restoredSource(t)
	if got := s.MoveLeftoversFirst(east.key()); strings.Contains(got, "comes from the backup") {
		t.Errorf("although the other site has confirmed its logs: %q", got)
	}
}

func restoredSource(t *testing.T) (*site, *Service) {
	t.Helper()
	east := &site{id: "east", peer: "west", pair: &pair{}}
	east.selector = everything.Compile()
	s := New(Options{Site: east, Mirror: "dr"})
	s.term = s.newTerm(t.Context())
	s.term.doubt = behindText
	return east, s
}
