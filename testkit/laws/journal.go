package laws

import (
	"bytes"
	"reflect"
	"testing"

	"lockstep/actors/core"
)

// Do decides cmd and applies its events to s. It checks nothing, so it adds no cost to what a test measures.
func Do[S, C, E, F any](m core.Machine[S, C, E, F], s *S, now core.Now, cmd C) core.Outcome[E, F] {
	out := m.Decide(s, now, cmd)
	for _, ev := range out.Events {
		m.Apply(s, ev)
	}
	return out
}

// Apply applies events to s and returns the entries of the durable ones. Each must survive its encoding.
func Apply[S, C, E, F any](t testing.TB, m core.Machine[S, C, E, F], s *S, events []E) (entries []core.Entry) {
	t.Helper()
	for _, ev := range events {
		if entry, durable := m.Encode(ev); durable {
			back, err := m.Decode(entry)
			if err != nil || !reflect.DeepEqual(back, ev) {
				t.Fatalf("Decode(Encode(%#v)) = %#v, %v", ev, back, err)
			}
			entries = append(entries, entry)
		}
		m.Apply(s, ev)
	}
	return entries
}

// Replay applies journaled entries to s, and returns s.
func Replay[S, C, E, F any](t testing.TB, m core.Machine[S, C, E, F], s *S, entries []core.Entry) *S {
	t.Helper()
	for _, entry := range entries {
		ev, err := m.Decode(entry)
		if err != nil {
			t.Fatalf("%s: replay: %v", m.Name, err)
		}
		m.Apply(s, ev)
	}
	return s
}

// Recover returns the state that a journal holds. A snapshot in its middle, with the entries after it, must give the same.
func Recover[S, C, E, F any](t testing.TB, m core.Machine[S, C, E, F], id string, entries []core.Entry) *S {
	t.Helper()
	middle := min(len(entries)/2+1, len(entries))
	full := Replay(t, m, m.Init(id), entries[:middle])
	restored, err := m.Restore(id, m.Snapshot(full))
	if err != nil {
		t.Fatal(err)
	}
	Replay(t, m, full, entries[middle:])
	Replay(t, m, restored, entries[middle:])
	if !bytes.Equal(m.Snapshot(full), m.Snapshot(restored)) {
		t.Fatal("full replay and snapshot with tail differ")
	}
	return full
}
