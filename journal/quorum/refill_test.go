package quorum

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/testkit/testenv"
)

// crashingJournal calls crash when a refill copies its first entries.
type crashingJournal struct {
	journal.Journal
	crash func()
}

func (j crashingJournal) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	if s != Stream {
		j.crash()
	}
	return j.Journal.Append(s, entries, done)
}

func TestTwoInterruptedRefillsLeaveAReadableQuorum(t *testing.T) {
	d := newDisks(3)
	members := d.members()
	members[0].Journal = nil // volume 1 falls behind
	q, err := Open(members, Options{})
	testenv.Must(t, err)
	journaltest.Append(t, q, "control/a", journaltest.Event("one"))
	journaltest.Append(t, d.of[2], Stream, core.Entry{Kind: kindBegin}) // a refill of volume 3 was interrupted

	members = d.members()
	members[0].Journal = crashingJournal{d.of[0], func() {
		for _, j := range d.of {
			j.Poison(journal.ErrClosed)
		}
	}}
	if _, err := Open(members, Options{}); err == nil {
		t.Fatal("the start was not interrupted")
	}
	d.Crash(t, nil)
	if got := journaltest.Replayed(t, d.Open(t), "control/a"); !slices.Equal(got, []string{"1 one"}) {
		t.Fatalf("replayed %q", got)
	}
}

func TestRefillCopiesASnapshotThatIsTakenMeanwhile(t *testing.T) {
	d := newDisks(3)
	q := d.Open(t)
	journaltest.Append(t, q, "control/b", journaltest.Event("shared"))
	journaltest.Append(t, d.of[0], Stream) // volume 1 need not be in the majority that has answered
	d.of[0].Poison(errors.New("disk gone"))
	for len(q.Failing()) == 0 {
		journaltest.Append(t, q, "control/a", journaltest.Event("missed"))
	}
	journaltest.Append(t, q, "control/a", journaltest.Event("missed"))
	journaltest.Append(t, q, "control/b", journaltest.Event("missed"))

	back := d.of[0].Crash()
	testenv.Must(t, q.Rejoin(1, crashingJournal{back, sync.OnceFunc(func() {
		journaltest.Settle(t, func(done journal.Done) { q.Snapshot("control/b", []byte("state"), done) })
		journaltest.Append(t, q, "control/b", journaltest.Event("later"))
	})}))
	testenv.Must(t, q.Close())
	replayed := func(j journal.Journal) []string {
		return journaltest.Replayed(t, &Quorum{members: []*member{{journal: j}}}, "control/b")
	}
	if got, theirs := replayed(back), replayed(d.of[1]); !slices.Equal(got, theirs) {
		t.Errorf("the refilled volume has %q, and another %q", got, theirs)
	}
}
