package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Schedule deals faults in random order, and each of them once before any repeats.
type Schedule struct {
	rng       *rand.Rand
	all, left []Fault
}

// Fault is one kind of failure at one site.
type Fault struct {
	Name   string
	site   int
	inject func(*injection)
}

// NewSchedule returns the faults whose name contains one of the comma-separated words in only.
func NewSchedule(seed uint64, mirrored bool, only string) (*Schedule, error) {
	var known []Fault
	for _, f := range siteFaults {
		if known = append(known, Fault{"source/" + f.Name, 0, f.inject}); mirrored {
			known = append(known, Fault{"destination/" + f.Name, 1, f.inject})
		}
	}
	if mirrored {
		known = append(known, mirrorFaults...)
	}
	s := &Schedule{rng: rand.New(rand.NewPCG(seed, 0))}
	for word := range strings.SplitSeq(only, ",") {
		var others []string
		for _, f := range known {
			if strings.Contains(f.Name, word) {
				s.all = append(s.all, f)
			} else {
				others = append(others, f.Name)
			}
		}
		if len(others) == len(known) {
			return nil, fmt.Errorf("no fault matches %q; the faults are %s", word, strings.Join(others, ", "))
		}
	}
	return s, nil
}

// Next returns the next fault.
func (s *Schedule) Next() Fault {
	if len(s.left) == 0 {
		s.left = slices.Clone(s.all)
	}
	i := s.rng.IntN(len(s.left))
	f := s.left[i]
	s.left = slices.Delete(s.left, i, i+1)
	return f
}

// Inject causes a fault, repairs it, and waits until the sites have recovered.
func (s *Sites) Inject(f Fault, rng *rand.Rand) {
	began := time.Now()
	s.t.Logf("%s at %s", f.Name, began.Format(time.TimeOnly))
	f.inject(&injection{s, s.all[f.site], rng})
	repaired := time.Now()
	s.AwaitHealthy()
	s.t.Logf("  lasted %.1f s, healthy %.1f s later; longest ack gap %.1f s",
		repaired.Sub(began).Seconds(), time.Since(repaired).Seconds(), s.Acks.longestGap(began).Seconds())
}
