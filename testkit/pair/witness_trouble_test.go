//go:build linux

package pair

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	site "lockstep/testkit/datacenter"
)

var troubleFor = flag.Duration("trouble-for", 0, "how long TestOrdinaryTroubleMovesNothing runs; 0 skips it")

// logged returns the lines that match, from the whole log of each process of the site.
func (s *witnessedSite) logged(t *testing.T, pattern string) (lines []string) {
	t.Helper()
	for _, p := range s.Processes() {
		log, err := os.ReadFile(filepath.Join(p.Dir, "clusterd.log"))
		noError(t, err)
		lines = append(lines, regexp.MustCompile(".*"+pattern+".*").FindAllString(string(log), -1)...)
	}
	return lines
}

// The test does not keep the CPU busy itself: run it beside other work. The tracer that slows the flushes stops a process at
// every system call, so with more than about ten runnable threads per core it freezes the site, which is then rightly replaced.
func TestOrdinaryTroubleMovesNothing(t *testing.T) {
	if *troubleFor == 0 {
		t.Skip("a soak test: run it with -trouble-for 1h -failover-timeout 10s -timeout 70m")
	}
	withWitness(t, 3, func(p *witnessedPair) {
		sites := []*witnessedSite{p.source, p.standby}
		outlastTimeouts := func() { site.Sleep(t.Context(), 3**failoverTimeout) }
		slowFlushes := func(s *witnessedSite) func() {
			return func() {
				defer delayFlushes(t, s.Datacenter, 200*time.Millisecond)()
				outlastTimeouts()
			}
		}
		loseAtEachSite := func(controller bool) func() {
			return func() {
				var lost []*site.Node
				for _, s := range sites {
					leader := s.Controller(t)
					lost = append(lost, s.Nodes[slices.IndexFunc(s.Nodes, func(n *site.Node) bool { return (n == leader) == controller })])
				}
				for _, n := range lost {
					n.Kill()
				}
				outlastTimeouts()
				p.heal(t)
				for _, n := range lost {
					n.Restart(t)
					n.AwaitReady(t)
				}
			}
		}
		troubles := []struct {
			name  string
			cause func()
		}{
			{"slow flushes at the source", slowFlushes(p.source)},
			{"a rolling restart of the source", func() { p.source.RollingRestart(t) }},
			{"each site loses its controller", loseAtEachSite(true)},
			{"slow flushes at the standby", slowFlushes(p.standby)},
			{"a rolling restart of the standby", func() { p.standby.RollingRestart(t) }},
			{"each site loses another node", loseAtEachSite(false)},
		}
		moves := func() []string {
			return slices.Concat(p.source.logged(t, "mirror released"), p.standby.logged(t, "service listener opened"))
		}
		began, before := time.Now(), moves()
		for i := 0; time.Since(began) < *troubleFor; i++ {
			trouble := troubles[i%len(troubles)]
			t.Logf("%s: %s", time.Now().UTC().Format(time.TimeOnly), trouble.name)
			trouble.cause()
			p.heal(t)
			if now := moves(); len(now) > len(before) {
				t.Errorf("%s made a site decide: %q", trouble.name, slices.DeleteFunc(slices.Clone(now), func(line string) bool { return slices.Contains(before, line) }))
				before = now
			}
			site.Sleep(t.Context(), *failoverTimeout)
		}
	})
}
