package volume

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/log"
	"lockstep/journal/vfs"
	"lockstep/testkit/testenv"
)

type readCountingFS struct {
	vfs.FS
	bytes atomic.Int64
}

type readCountingFile struct {
	vfs.File
	dir *readCountingFS
}

func (d *readCountingFS) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return readCountingFile{f, d}, err
}

func (d *readCountingFS) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	return readCountingFile{f, d}, err
}

func (f readCountingFile) ReadAt(p []byte, off int64) (int, error) {
	f.dir.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

func TestCleaningReadsOnlyTheLiveOnesOfLargeBatches(t *testing.T) {
	const segmentBytes, batchBytes = 2 << 20, 200 << 10
	// The offsets are within the live frame. A damaged stream name makes it look dead.
	for name, damageAt := range map[string]int64{"intact": 0, "damaged stream name": 80, "damaged payload": batchBytes / 2} {
		t.Run(name, func(t *testing.T) {
			o := Options{Dir: t.TempDir(), Cluster: "here", Broker: 1, SegmentBytes: segmentBytes, MemTableBytes: 1 << 20, Retention: -1, Reserve: 1, Foreground: true}
			real, err := vfs.NewReal(filepath.Join(o.Dir, "log"))
			testenv.Must(t, err)
			dir := &readCountingFS{FS: real}
			o.LogDir = dir
			v := mustOpen(t, o)
			defer v.Abandon()
			journaltest.Append(t, v, part, journaltest.Batch(0, 0, batchBytes))
			for offset := range core.Offset(12) {
				journaltest.Append(t, v, neighbour, journaltest.Batch(offset, offset, batchBytes))
			}
			journaltest.Settle(t, func(done journal.Done) { v.Drop(neighbour, done) })
			if damageAt > 0 {
				f, err := os.OpenFile(filepath.Join(real.String(), log.SegmentName(1)), os.O_WRONLY, 0)
				testenv.Must(t, err)
				_, err = f.WriteAt([]byte("??"), v.log.SkimLargeFrames(1)[0].Pos.Offset+damageAt)
				testenv.Must(t, errors.Join(err, f.Close()))
			}
			dir.bytes.Store(0)
			err = v.Clean()
			if kept := v.log.SegmentBytes(1) > 0; kept != (damageAt > 0) {
				t.Fatalf("the segment is kept: %t (%v)", kept, err)
			}
			if damageAt > 0 {
				testenv.ErrorContains(t, err, log.SegmentName(1), "CRC")
				return
			}
			testenv.Must(t, err)
			if read := dir.bytes.Load(); read > 2*batchBytes {
				t.Errorf("read %d bytes to copy %d", read, batchBytes)
			}
			got, err := v.ReadBatches(part, 0, segmentBytes)
			if err != nil || len(got) != 1 || !slices.Equal(got[0].Bytes, journaltest.Batch(0, 0, batchBytes).Payload) {
				t.Errorf("the copy differs: %d batches, %v", len(got), err)
			}
		})
	}
}
