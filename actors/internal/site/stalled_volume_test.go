package site

import (
	"testing"

	"lockstep/journal/memory"
)

func TestStalledVolumeRecoversOnlyWhenItIsFastAgain(t *testing.T) {
	volume := memory.New(memory.Options{Manual: true})
	probe := volumeProbe{volume: volume}
	for _, phase := range []struct {
		writes, pollsPerWrite int
		stalled               bool
	}{
		{3, stalledAfterPolls, false},
		{1, stalledAfterPolls + 1, true},
		{3 * recoveredAfterPolls, pollsPerLease, true},
		{recoveredAfterPolls - 1, 1, true},
		{1, 1, false},
	} {
		for range phase.writes {
			var stalled bool
			for range phase.pollsPerWrite {
				stalled = probe.poll()
			}
			if volume.Sync(); stalled != phase.stalled {
				t.Fatalf("%+v: stalled is %t", phase, stalled)
			}
		}
	}
}
