package heartbeat

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

var (
	key                 = core.MirrorKey{Cluster: "west", Mirror: "dr"}
	original, restarted = core.Incarnation{1}, core.Incarnation{2}
)

func run(t *testing.T, test func(*testing.T, *Registry)) {
	synctest.Test(t, func(t *testing.T) { test(t, NewRegistry(shell.Env{})) })
}

// keepBeating sends heartbeats as a destination does, until the returned function closes the connection.
func keepBeating(t *testing.T, r *Registry, b Beat) (disconnect func()) {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for ctx.Err() == nil {
			answer, err := r.Handle(ctx, key, b)
			if err == nil && !answer.Admitted {
				t.Errorf("run %v was refused", b.Run)
				return
			}
			b.AdmittedRun, b.Challenge = b.Run, answer.Challenge
		}
	}()
	return func() { cancel(); synctest.Wait() }
}

func wantAnswer(t *testing.T, r *Registry, b Beat, admitted bool, after time.Duration) {
	t.Helper()
	began := time.Now()
	if answer, err := r.Handle(t.Context(), key, b); err != nil || answer.Admitted != admitted || time.Since(began) != after {
		t.Errorf("%+v got %+v, %v after %s, want admitted %v after %s", b, answer, err, time.Since(began), admitted, after)
	}
}

func TestSecondCopyIsRefusedAndARestartIsNot(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		disconnect := keepBeating(t, r, Beat{Run: original})
		synctest.Wait()
		second := Beat{Run: core.Incarnation{9}}
		wantAnswer(t, r, second, false, 0)
		disconnect()
		second.Refused = true
		wantAnswer(t, r, second, false, 0)
		wantAnswer(t, r, Beat{Run: restarted}, true, 0)
	})
}

func TestHeartbeatVouchesNoLongerThanItsConnection(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		disconnect := keepBeating(t, r, Beat{Run: original})
		time.Sleep(HoldTime / 4)
		if left := time.Until(r.HeardUntil(key)); left != HoldTime*3/4 {
			t.Errorf("an open request vouches for %s more", left)
		}
		disconnect()
		if left := time.Until(r.HeardUntil(key)); left != 0 {
			t.Errorf("a broken request vouches for %s more", left)
		}
	})
}

func TestLastRequestOfAnEndedProcessIsNoSignOfLife(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		first, _ := r.Handle(t.Context(), key, Beat{Run: original})
		time.AfterFunc(time.Second, func() {
			_, _ = r.Handle(t.Context(), key, Beat{Run: original, AdmittedRun: original, Challenge: first.Challenge})
		})
		wantAnswer(t, r, Beat{Run: restarted}, true, challengeTime)
	})
}

func TestNewControllerContinuesTheRunOfItsSite(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		keepBeating(t, r, Beat{Run: original}) // a node that has not heard of it
		synctest.Wait()
		wantAnswer(t, r, Beat{Run: restarted, AdmittedRun: original}, true, 0)
		shell.Env{}.WaitFor(2 * HoldTime)
	})
}

func TestCopyThatStartedDuringAnOutageDoesNotWinTheRace(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		time.AfterFunc(time.Second, func() { keepBeating(t, r, Beat{Run: original, AdmittedRun: original, AfterOutage: true}) })
		wantAnswer(t, r, Beat{Run: core.Incarnation{9}, AfterOutage: true}, false, time.Second)
	})
}

func TestRunThatAnotherSourceRefusedReturnsToItsOwn(t *testing.T) {
	run(t, func(t *testing.T, r *Registry) {
		wantAnswer(t, r, Beat{Run: core.Incarnation{9}, Refused: true}, false, 0)
		if until := r.HeardUntil(key); !until.IsZero() {
			t.Errorf("a run that is not admitted counts as heard until %s", until)
		}
		wantAnswer(t, r, Beat{Run: original, AdmittedRun: original, Refused: true}, true, challengeTime)
	})
}

func TestControlCanReturnToTheFormerRun(t *testing.T) {
	r, mirror := NewRegistry(shell.Env{}), core.MirrorKey{Cluster: "west", Mirror: "dr"}
	one, two := core.Incarnation{1}, core.Incarnation{2}
	for _, b := range []Beat{{Run: one}, {Run: two, AdmittedRun: one}, {Run: one, AdmittedRun: two}} {
		if answer, err := r.Handle(t.Context(), mirror, b); err != nil || !answer.Admitted || !r.Admits(mirror, b.Run) {
			t.Fatalf("%+v: %+v, %v", b, answer, err)
		}
	}
	if r.Admits(mirror, core.Incarnation{3}) {
		t.Error("a run that has sent no heartbeat is admitted")
	}
}

func TestHolderFollowsControlBackToItsNode(t *testing.T) { // C16
	run(t, func(t *testing.T, r *Registry) {
		wantAnswer(t, r, Beat{Run: original}, true, 0)
		wantAnswer(t, r, Beat{Run: restarted, AdmittedRun: original}, true, 0)
		held := Beat{Run: original, AdmittedRun: original, Challenge: 1}
		if wantAnswer(t, r, held, true, HoldTime); r.Admitted(key) != restarted {
			t.Error("one late request of the former controller replaces its successor")
		}
		for range 3 {
			wantAnswer(t, r, held, true, HoldTime)
		}
		if r.Admitted(key) != original || !r.Admits(key, restarted) {
			t.Errorf("the holder is %v", r.Admitted(key))
		}
	})
}

func TestIdleMirrorIsAdmittedButDoesNotCountAsFollowing(t *testing.T) { // V44
	run(t, func(t *testing.T, r *Registry) {
		wantAnswer(t, r, Beat{Run: original, Idle: true}, true, 0)
		if until := r.HeardUntil(key); !until.IsZero() || r.Admitted(key) != original {
			t.Errorf("run %v is admitted, and follows until %v", r.Admitted(key), until)
		}
	})
}
