package mirror

import (
	"runtime"
	"slices"
	"testing"
)

func TestRoutineCommandsDoNotCopyTheTopic(t *testing.T) {
	const copies, runs = 1000, 100
	d := synced(t)
	d.progress(0, 10, 10)
	d.evidence(0, d.topic().Epoch, 0, 10)
	d.do(Tick{})
	d.topic().Partitions, d.topic().live = slices.Repeat(d.topic().Partitions, copies), slices.Repeat(d.topic().live, copies)
	for _, step := range d.script[len(d.script)-3:] {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range runs {
			decide(d.s, step.Now, step.Cmd)
		}
		runtime.ReadMemStats(&after)
		if bytes := (after.TotalAlloc - before.TotalAlloc) / runs; bytes > 10_000 {
			t.Errorf("%T allocates %d bytes for a topic of %d partitions", step.Cmd, bytes, len(d.topic().live))
		}
	}
}
