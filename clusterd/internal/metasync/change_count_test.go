package metasync

import (
	"testing"

	"lockstep/testkit/testenv"
)

func TestCountOfBeatsIsStoredAndNeverLowered(t *testing.T) { // V4
	f := newWitnessedSource(t)
	for _, confirmed := range []int64{7, 3} {
		f.counted.beats.Store(confirmed)
		testenv.Must(t, f.countChange(t.Context()))
		if stored := f.store.get(changeCountKey).Beats; stored != 7 {
			t.Errorf("after a count of %d, the stored one is %d", confirmed, stored)
		}
	}
}
