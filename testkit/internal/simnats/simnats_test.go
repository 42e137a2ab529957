package simnats

import (
	"errors"
	"slices"
	"testing"

	"lockstep/actors/bus"
	"lockstep/actors/shell"
	"lockstep/testkit/testenv"
)

// noTasks leaves reconnecting to the test.
type noTasks struct{ shell.Simulator }

func (noTasks) Go(func()) {}

func TestMessagesNeedALiveServerAndAMatchingSubject(t *testing.T) {
	n := &Network{Send: func(_, _ string, deliver func()) { deliver() }}
	var got []string
	connect := func(site, server string) *conn {
		c, err := n.Transport(site, shell.Simulated(noTasks{})).Connect(bus.ConnOptions{URL: URL(server)})
		if err == nil && site == server {
			err = c.Subscribe("floors.*", func(m bus.Message) { got = append(got, site+" "+m.Subject) })
		}
		testenv.Must(t, err)
		return c.(*conn)
	}
	connect("east", "east")
	connect("west", "west")
	link := connect("west", "east")
	link.accept()
	err := errors.Join(link.Publish("floors.1", nil), link.Publish("floors.1.2", nil), link.Publish("control", nil))
	if want := []string{"east floors.1"}; err != nil || !slices.Equal(got, want) {
		t.Fatalf("delivered %q with error %v, want %q", got, err, want)
	}
	n.Kill("east")
	if link.accept(); link.Publish("floors.1", nil) == nil {
		t.Fatal("published to a dead server")
	}
}
