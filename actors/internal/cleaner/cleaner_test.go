package cleaner

import (
	"slices"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/retention"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
)

func TestRoundsVisitOnlyChangedOrDueLogs(t *testing.T) {
	clock := shell.NewManualClock(core.Now{Mono: 1})
	c := &Cleaner{system: &shell.System{Clock: clock}, ctx: t.Context()}
	idle, timed, blocked := c.Add(nil, nil, "idle"), c.Add(nil, nil, "timed"), c.Add(nil, nil, "blocked")
	var visited []*Log
	c.jobs[retentionJob].visit = func(l *Log) int64 {
		visited = append(visited, l)
		return map[*Log]int64{idle: onChange, timed: 1000, blocked: nextRound}[l]
	}
	expect := func(after time.Duration, want ...*Log) {
		t.Helper()
		visited = nil
		clock.Advance(after)
		if c.round(retentionJob); !slices.Equal(visited, want) {
			t.Fatalf("visited %v, want %v", visited, want)
		}
	}
	for _, l := range []*Log{idle, timed, blocked, idle} {
		l.Changed()
	}
	expect(0, idle, timed, blocked)
	expect(999*time.Millisecond, blocked)
	expect(time.Millisecond, blocked, timed)
	blocked.Close()
	expect(24*time.Hour, timed)
	idle.Changed()
	expect(0, idle)
}

func TestMaximumLagEndsASegment(t *testing.T) {
	const hour = int64(3_600_000)
	rules, lag := compactionRules(controller.Layers{Topic: map[string]string{
		"min.compaction.lag.ms": "600000", "max.compaction.lag.ms": "3600000", "min.cleanable.dirty.ratio": "1",
	}})
	var log retention.Log
	for i := range int64(5 * 12) { // one batch in five minutes, for five hours
		log.Add(retention.Batch{Base: core.Offset(i), Last: core.Offset(i), MaxTimestamp: i * hour / 12, Bytes: batch.HeaderLen}, rules)
	}
	if to, due := log.Dirty(0, lag, 5*hour, 60); !due || to < 3*12 {
		t.Errorf("the dirty range ends at %d of 60, due %v", to, due)
	}
}
