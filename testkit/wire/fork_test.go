package wire

import (
	"io"
	"net"
	"testing"
)

// greets answers every connection with a word.
func greets(t *testing.T, word string) string {
	return serve(t, func(c net.Conn) { _, _ = io.WriteString(c, word) })
}

func TestCallersOfOneAddressGoWhereTheyAreSent(t *testing.T) {
	left, right := greets(t, "left"), greets(t, "right")
	way := make(chan string, 3)
	fork, err := NewFork("127.0.0.1:0", func(net.Conn) (string, bool) {
		to := <-way
		return to, to != ""
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ to, word string }{{left, "left"}, {right, "right"}, {"", ""}} {
		way <- c.to
		if got, _ := io.ReadAll(dialled(t, fork)); string(got) != c.word {
			t.Errorf("sent to %q: read %q", c.to, got)
		}
	}
	fork.End()
	if c, err := net.Dial("tcp", fork.Address()); err == nil {
		c.Close()
		t.Error("a fork that has ended takes connections")
	}
}
