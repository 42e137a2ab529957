package controllog

import (
	"errors"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/memory"
	"lockstep/testkit/testenv"
)

// The tests of package membership run whole sites, with elections, faults and rebuilds.

// takeover elects a node with an empty volume each time, so whatever it replays has come through the store.
type takeover struct{ store *memory.Coordinator }

func newTakeover() takeover { return takeover{memory.NewCoordinator(shell.Env{})} }

func (d takeover) Open(t *testing.T) *Term {
	volume := memory.New(memory.Options{})
	l, err := Open(t.Context(), Options{Store: d.store, Volume: volume, Cluster: "east", Node: 1, Logger: slog.New(slog.DiscardHandler)})
	testenv.Must(t, err)
	t.Cleanup(func() {
		l.Close()
		testenv.Must(t, volume.Close())
	})
	term, err := l.Elect(t.Context(), 0, l.local.history().term().Number)
	testenv.Must(t, err)
	return term
}

// Crash deletes the controller key without telling the term.
func (d takeover) Crash(t *testing.T, term *Term) {
	testenv.Must(t, term.log.Resign(t.Context(), term.elected.Value))
}

func TestJournalContract(t *testing.T) {
	journaltest.Journal(t, func(*testing.T) journaltest.Disk[*Term] { return newTakeover() })
}

func TestDeposedControllerCannotAppend(t *testing.T) {
	site, result := newTakeover(), make(chan error, 1)
	old := site.Open(t)
	site.Crash(t, old)
	old.Append("control/a", []core.Entry{journaltest.Event("stale")}, func(_ journal.Seq, err error) { result <- err })
	if err := <-result; !errors.Is(err, ErrTermEnded) {
		t.Fatalf("the append returned %v", err)
	}
	if found := journaltest.Replayed(t, site.Open(t), "control/a"); len(found) > 0 {
		t.Fatalf("the successor replays %q", found)
	}
}

func TestDeposedControllerFailsBarriers(t *testing.T) {
	site, result := newTakeover(), make(chan error, 1)
	old := site.Open(t)
	if _, err := old.log.Elect(t.Context(), 0, old.Number()); !errors.Is(err, ErrNotElected) {
		t.Fatalf("a second election returned %v", err)
	}
	site.Crash(t, old)
	site.Open(t)
	old.Barrier(func(_ int64, err error) { result <- err })
	if err := <-result; !errors.Is(err, ErrTermEnded) {
		t.Fatalf("the barrier returned %v", err)
	}
}

func TestElectionNeedsToKnowThePreviousTerm(t *testing.T) {
	site := newTakeover()
	first := site.Open(t)
	site.Crash(t, first)
	site.Crash(t, site.Open(t))
	if _, err := first.log.Elect(t.Context(), 0, first.Number()); !errors.Is(err, ErrNotElected) {
		t.Fatalf("an election that overlooked a term returned %v", err)
	}
}

func TestAppendWaitsForTheLocalVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := newTakeover().Open(t)
		term.log.options.Volume.(*memory.Journal).SetLatency(time.Second)
		journaltest.Append(t, term, "control/a", journaltest.Event("one"))
		if found := journaltest.Replayed(t, term, "control/a"); len(found) != 1 {
			t.Fatalf("the volume holds %q after the append", found)
		}
	})
}

// dying loses every write after the first few.
type dying struct {
	journal.Journal
	left int
}

func (d *dying) target() journal.Journal {
	if d.left--; d.left < 0 {
		return memory.New(memory.Options{Manual: true})
	}
	return d.Journal
}

func (d *dying) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	return d.target().Append(s, entries, done)
}

func (d *dying) Snapshot(s journal.Stream, state []byte, done journal.Done) {
	d.target().Snapshot(s, state, done)
}

func (d *dying) Drop(s journal.Stream, done journal.Done) { d.target().Drop(s, done) }

func TestCrashDuringCatchUpResumes(t *testing.T) {
	target := history{}.withTerm(1, 7)
	target.Index = 6
	first := func() update {
		return update{target: history{target.Terms, 1}, records: []record{{stream: "control/a", kind: entryRecord, index: 1, seq: 1}}}
	}
	rest := func() update {
		return update{target: target, catchUp: true, records: []record{
			{stream: "control/a", kind: dropRecord, index: 3, seq: 2},
			{stream: "control/b", kind: entryRecord, index: 4, seq: 2}, // the key of index 2 is deleted
			{stream: "control/b", kind: snapshotRecord, index: 5, seq: 2},
			{stream: "control/a", kind: entryRecord, index: 6, seq: 3},
		}}
	}
	const writes = 5
	for kept := range writes + 1 {
		volume := memory.New(memory.Options{Manual: true})
		c, err := openCopy(shell.Env{}, volume)
		testenv.Must(t, errors.Join(err, c.apply(first())))
		volume.Sync()
		c.volume = &dying{volume, kept}
		testenv.Must(t, c.apply(rest()))
		volume.Sync()
		c, err = openCopy(shell.Env{}, volume)
		if testenv.Must(t, err); c.summary().Complete != (kept == 0 || kept == writes) {
			t.Errorf("after %d writes the copy is %+v", kept, c.summary())
		}
		testenv.Must(t, c.apply(rest()))
		volume.Sync()
		a, errA := c.export("control/a")
		b, errB := c.export("control/b")
		if testenv.Must(t, errors.Join(errA, errB)); len(a) != 2 || a[1].index != 6 || len(b) != 1 || !c.summary().Complete {
			t.Errorf("resumed after %d writes: %+v, %+v", kept, a, b)
		}
	}
}

func TestHistoryKeepsOnlyRecentTerms(t *testing.T) {
	h, past := history{}, []history{}
	for i := range int64(maxTerms + 3) {
		h = h.withTerm(i+1, uint64(i))
		h.Index += 2
		past = append(past, h)
	}
	for i, old := range past {
		longer := history{old.Terms, old.Index + 1}
		if !h.includes(old) || i >= 2 && h.includes(longer) || len(old.Terms) > maxTerms {
			t.Errorf("%s is misjudged against %s", old, h)
		}
	}
}

func FuzzRecords(f *testing.F) {
	f.Add(appendRecords(nil, []record{{kind: entryRecord, term: 1, index: 2, seq: 3, continued: true, entry: journaltest.Event("x")}, {kind: dropRecord}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		records, err := parseRecords("control/a", b)
		if err != nil {
			return
		}
		again, err := parseRecords("control/a", appendRecords(nil, records))
		if testenv.Must(t, err); !reflect.DeepEqual(again, records) {
			t.Fatalf("got %+v, want %+v", again, records)
		}
	})
}
