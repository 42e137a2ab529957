package confirm

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

const lease = 10 * time.Second

var orders = core.PartitionID{Topic: core.TopicID{1}}

// site is a cache with a controller that responds when the test says so.
type site struct {
	*Cache
	clock    *shell.ManualClock
	log      strings.Builder
	skew     time.Duration // of the controller's clock
	inFlight []func(error)
	requests int
	resumed  []core.PartitionID
}

func newSite() *site {
	s := &site{clock: shell.NewManualClock(core.Now{Mono: 1, Wall: 1e12})}
	s.Cache = New(shell.NewSystem(s.clock, slog.New(slog.NewTextHandler(&s.log, nil))), Config{
		Lease:   func() time.Duration { return lease },
		Resumed: func(id core.PartitionID) { s.resumed = append(s.resumed, id) },
		Ask: func(reply func(mirror.ClaimTime, error)) {
			s.requests++
			t := mirror.ClaimTime{Clock: s.clock.Now().Wall + s.skew.Milliseconds(), Index: 7}
			s.inFlight = append(s.inFlight, func(err error) { reply(t, err) })
		},
	})
	return s
}

func (s *site) vouch() (mirror.ClaimTime, time.Duration, bool) {
	return s.Vouch(orders, s.Newest(), lease)
}

func (s *site) respond(err error) {
	for _, reply := range s.inFlight {
		reply(err)
	}
	s.inFlight = nil
}

// run lets time pass while every request gets the given result.
func (s *site) run(d time.Duration, err error) {
	for ; d > 0; d -= 50 * time.Millisecond {
		s.clock.Advance(50 * time.Millisecond)
		s.respond(err)
	}
}

func TestClaimsOfACutOffNodeEndWithinTheLease(t *testing.T) {
	s := newSite()
	s.vouch()
	s.run(time.Second, nil)
	cut, vouched := s.clock.Now(), 0
	for elapsed := time.Duration(0); elapsed < 2*lease; elapsed += 50 * time.Millisecond {
		if at, stated, ok := s.vouch(); ok {
			vouched++
			if at.Clock > cut.Wall || elapsed+stated > lease {
				t.Fatalf("%s after the cut at %d: T %d, lease %s", elapsed, cut.Wall, at.Clock, stated)
			}
		}
		s.clock.Advance(50 * time.Millisecond)
	}
	if vouched == 0 {
		t.Fatal("the confirmation was never used")
	}
}

func TestADelayedConfirmationIsNotUsed(t *testing.T) {
	s := newSite()
	s.vouch()
	s.clock.Advance(time.Millisecond)
	s.clock.Advance(lease)
	s.respond(nil)
	if _, _, ok := s.vouch(); ok || s.requests != 1 || len(s.resumed) > 0 {
		t.Fatalf("vouched %t after %d requests, resumed %v", ok, s.requests, s.resumed)
	}
}

func TestASuspendedMachineDropsItsConfirmation(t *testing.T) {
	c := Confirmation{round: 1, asked: core.Now{Mono: 5, Wall: 1000}}
	if !c.usable(core.Now{Mono: 6, Wall: 1000}, lease) || c.usable(core.Now{Mono: 6, Wall: 61_000}, lease) {
		t.Fatal("only the wall clock has moved, and the age does not follow it")
	}
}

func TestTIsAheadOfNeitherClock(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, 0, time.Hour} {
		s := newSite()
		s.skew = skew
		s.vouch()
		s.run(50*time.Millisecond, nil)
		want := mirror.ClaimTime{Clock: s.clock.Now().Wall + min(skew, 0).Milliseconds(), Index: 7}
		if got, _, _ := s.vouch(); got != want {
			t.Errorf("skew %s: T is %v, want %v", skew, got, want)
		}
		s.run(time.Second, nil)
		if n := strings.Count(s.log.String(), "synchronize"); n > 1 || (n == 0) != (skew == 0) {
			t.Errorf("skew %s: log %q", skew, s.log.String())
		}
	}
}

func TestRequestsFollowUseAndNotPartitions(t *testing.T) {
	s := newSite()
	if s.run(lease, nil); s.requests != 0 {
		t.Fatalf("%d requests without a mirror", s.requests)
	}
	for i := range int32(10_000) {
		s.Vouch(core.PartitionID{Index: i}, s.Newest(), lease)
	}
	if s.run(5*lease, nil); s.requests != 40 || len(s.resumed) != 10_000 {
		t.Fatalf("%d requests, want four a second for one lease; %d partitions resumed", s.requests, len(s.resumed))
	}
	s.Close()
	s.vouch()
	if s.run(lease, nil); s.requests != 40 {
		t.Fatalf("%d requests after Close", s.requests-40)
	}
}

func TestEvidenceResumesAfterALongOutage(t *testing.T) {
	s := newSite()
	s.vouch()
	s.run(5*lease, errors.New("no controller"))
	s.run(time.Second, nil)
	if _, _, ok := s.vouch(); !ok || !slices.Equal(s.resumed, []core.PartitionID{orders}) {
		t.Fatalf("vouched %t, resumed %v", ok, s.resumed)
	}
}

func TestOnlyALaterConfirmationCoversARegistration(t *testing.T) {
	s := newSite()
	s.vouch()
	s.clock.Advance(time.Millisecond)
	s.Covers(3)
	if s.respond(nil); s.Covers(3) {
		t.Fatal("covered by a request that was already in flight")
	}
	if s.run(time.Second, nil); !s.Covers(3) || s.Covers(4) {
		t.Fatal("want epoch 3 covered, and not epoch 4")
	}
}
