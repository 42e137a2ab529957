package witness

import (
	"errors"
	"strings"
	"testing"
)

func TestSwitchoverDoesNotBringADeletedTopicBack(t *testing.T) { // C17
	run(t, func(t *testing.T, p *pair) {
		refusal := func(change func()) string {
			p.after(0, change)
			return p.east.MoveLeftoversFirst(p.east.key())
		}
		if got := refusal(func() {}); got != "" {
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
