package bench

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// warmUp records how a JVM peer sped up before it was measured.
type warmUp struct {
	Name   string       `json:"name"`
	Steps  []warmUpStep `json:"steps"`
	Capped bool         `json:"capped"`
}

type warmUpStep struct {
	Seconds    float64 `json:"seconds"`
	Throughput float64 `json:"megabytesPerSecond"`
	JIT        float64 `json:"jitPercentOfCore"`
}

// trend compares the last third of the steps with the third before it, and gives the recent load of the JIT compilers.
func (w warmUp) trend() (gainPercent, jit float64) {
	var throughput, compiling samples
	for _, step := range w.Steps {
		throughput, compiling = append(throughput, step.Throughput), append(compiling, step.JIT)
	}
	n, third := len(w.Steps), max(1, len(w.Steps)/3)
	return 100 * (throughput[n-third:].median()/throughput[n-2*third:n-third].median() - 1), compiling[n-min(3, third):].median()
}

// steady also requires quiet compilers, because throughput can stay flat for a while as they work through their queue.
// The minimum keeps a few slow steps from ending the warm-up.
func (w warmUp) steady(minimum time.Duration) bool {
	if len(w.Steps) < 9 || w.last().Seconds < minimum.Seconds() {
		return false
	}
	gain, jit := w.trend()
	return gain < 3 && jit < 10
}

func (w warmUp) last() warmUpStep { return w.Steps[len(w.Steps)-1] }

// warm repeats load, which returns MB/s, until the JVMs stop improving or the limit has passed.
func (r run) warm(name string, pids []int, limit time.Duration, load func() float64) {
	w, minimum := warmUp{Name: name}, limit*2/3
	for start := time.Now(); !w.steady(minimum) && (len(w.Steps) < 2 || time.Since(start) < limit); {
		began, compiled := time.Now(), jitTime(pids)
		throughput := load()
		jit := 100 * max(0, jitTime(pids)-compiled).Seconds() / time.Since(began).Seconds()
		w.Steps = append(w.Steps, warmUpStep{time.Since(start).Seconds(), throughput, jit})
		r.job.Logf("warming up %s: %s MB/s, JIT at %.0f %% of a core", name, figure(throughput), jit)
	}
	w.Capped = !w.steady(minimum)
	r.report.WarmUps = upsert(r.report.WarmUps, w, func(w warmUp) string { return w.Name })
}

// jitTime is the CPU time of HotSpot's compiler threads.
func jitTime(pids []int) (total time.Duration) {
	for _, pid := range pids {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // fails only on a malformed pattern
		for _, thread := range threads {
			if stat, err := readStat(thread); err == nil && strings.Contains(stat.name, " Compiler") {
				total += stat.cpu
			}
		}
	}
	return total
}
