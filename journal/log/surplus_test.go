package log

import (
	"strings"
	"testing"
	"time"

	"lockstep/testkit/testenv"
)

const segmentsPerCycle = 8

func (s *spiedLog) spareFiles() (n int) {
	names, err := s.dir.List()
	testenv.Must(s.t, err)
	for _, name := range names {
		if strings.HasSuffix(name, spareSuffix) {
			n++
		}
	}
	return n
}

// cycle is one interval of retention. It returns how many files were created.
func (s *spiedLog) cycle() int {
	s.created = 0
	s.fillSegments(segmentsPerCycle)
	created := s.created
	s.retireAll()
	s.CheckSpace()
	return created
}

func TestASteadyLoadReusesAllThatRetentionFrees(t *testing.T) {
	s := newSpiedLog(t)
	if s.cycle(); s.spareFiles() != sparesKept {
		t.Errorf("a single deletion left %d spare files", s.spareFiles())
	}
	s.cycle()
	for range 2 {
		if created := s.cycle(); created > 0 || s.spareFiles() != segmentsPerCycle {
			t.Errorf("created %d segments and kept %d", created, s.spareFiles())
		}
	}
}

func TestTheSurplusIsGivenBack(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(*spiedLog)
		left  int
	}{
		"when it is old": {func(s *spiedLog) {
			for i := range s.spares.surplus.files {
				s.spares.surplus.files[i].leftovers.since = time.Now().Add(-surplusAge - time.Second)
			}
			s.CheckSpace()
		}, sparesKept},
		"when space is short": {func(s *spiedLog) { s.free = 0; s.CheckSpace() }, sparesKept},
		"by erasure":          {func(s *spiedLog) { testenv.Must(s.t, s.Wipe(time.Now().Add(time.Second))) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSpiedLog(t)
			s.cycle()
			if s.cycle(); s.spareFiles() != segmentsPerCycle {
				t.Fatalf("%d spare files before", s.spareFiles())
			}
			if c.cause(s); s.spareFiles() != c.left {
				t.Errorf("%d spare files are left, want %d", s.spareFiles(), c.left)
			}
		})
	}
}
