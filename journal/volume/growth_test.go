package volume

import (
	"os"
	"path/filepath"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal/journaltest"
	"lockstep/testkit/testenv"
)

func TestNewClusterTakesLessThan100MB(t *testing.T) {
	dir := t.TempDir()
	v := mustOpen(t, Options{Dir: dir, Cluster: "east", Broker: 1, Foreground: true})
	defer v.Abandon()
	for offset := range core.Offset(64) {
		journaltest.Append(t, v, part, journaltest.Batch(offset, offset, 64<<10))
	}
	v.log.CheckSpace()
	if total := 3 * used(t, dir); total >= 100e6 {
		t.Fatalf("three volumes holding 4 MiB each take %d bytes", total)
	}
}

func TestSegmentsAndBallastGrowToTheConfiguredSize(t *testing.T) {
	options := Options{Dir: t.TempDir(), Cluster: "east", Broker: 1, SegmentBytes: 5 << 20, Retention: -1}
	offset := core.Offset(0)
	for _, want := range []int64{2 << 20, 4 << 20, 5 << 20} {
		v := mustOpen(t, options)
		if got := len(journaltest.Replayed(t, v, part)); got != int(offset) {
			t.Fatalf("replayed %d of %d batches", got, offset)
		}
		for size := int64(0); size != want; offset++ {
			if offset > 200 {
				t.Fatalf("segments have %d bytes after 50 MiB, want %d", size, want)
			}
			journaltest.Append(t, v, part, journaltest.Batch(offset, offset, 256<<10))
			_, active := v.log.Segments()
			size = v.log.SegmentBytes(active)
		}
		v.log.CheckSpace()
		if info, err := os.Stat(filepath.Join(options.Dir, "log", "ballast")); err != nil || info.Size() != want {
			t.Errorf("ballast is %+v (%v), want %d bytes", info, err, want)
		}
		testenv.Must(t, v.Close())
	}
}
