package volume

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"lockstep/journal/journaltest"
	"lockstep/journal/log"
	"lockstep/journal/vfs"
	"lockstep/testkit/testenv"
)

const (
	imageBytes = 96 << 20
	blockBytes = 4096
)

// thinDisk is ext4 on a loop device whose image lies on a tmpfs.
type thinDisk struct{ image, mount string }

func newThinDisk(t *testing.T) thinDisk {
	t.Helper()
	d := thinDisk{filepath.Join(smallDisk(t, "97m"), "image"), t.TempDir()}
	testenv.Must(t, os.WriteFile(d.image, make([]byte, imageBytes), 0o600))
	// A lazy initialisation would punch holes in the image later, and so free space on the tmpfs that a test has filled.
	for _, command := range [][]string{{"mkfs.ext4", "-q", "-b", "4096", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", d.image}, {"mount", "-o", "loop", d.image, d.mount}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("cannot make ext4 on a loop device (%s: %v %s): the barrier disk stands in for it", command[0], err, out)
		}
	}
	t.Cleanup(func() { testenv.Must(t, unix.Unmount(d.mount, unix.MNT_DETACH)) })
	return d
}

// failWrites makes the device lose one block of a file and refuse to write it until the returned function is called.
func (d thinDisk) failWrites(t *testing.T, path string, off int64) (repair func()) {
	t.Helper()
	d.writeSingleBlocks(t)
	image, err := os.OpenFile(d.image, os.O_RDWR, 0)
	testenv.Must(t, err)
	defer func() { testenv.Must(t, image.Close()) }()
	testenv.Must(t, unix.Fallocate(int(image.Fd()), 0, 0, imageBytes))
	testenv.Must(t, unix.Fallocate(int(image.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, deviceOffset(t, path, off), blockBytes))
	filler := d.image + ".filler"
	testenv.ErrorContains(t, os.WriteFile(filler, make([]byte, 4<<20), 0o600), "no space left")
	return func() { testenv.Must(t, os.Remove(filler)) }
}

// writeSingleBlocks splits the requests to the test's loop device. Newer kernels report no error for one that was written in part.
func (d thinDisk) writeSingleBlocks(t *testing.T) {
	t.Helper()
	var stat unix.Stat_t
	testenv.Must(t, unix.Stat(d.mount, &stat))
	limit := fmt.Sprintf("/sys/dev/block/%d:%d/queue/max_sectors_kb", unix.Major(stat.Dev), unix.Minor(stat.Dev))
	before, err := os.ReadFile(limit)
	if err == nil {
		err = os.WriteFile(limit, fmt.Append(nil, blockBytes>>10), 0)
	}
	if err != nil {
		t.Logf("the loop device keeps its request size: %v", err)
		return
	}
	t.Cleanup(func() { _ = os.WriteFile(limit, before, 0) }) // a remount may have released the device
}

func deviceOffset(t *testing.T, path string, off int64) int64 {
	t.Helper()
	f, err := os.Open(path)
	testenv.Must(t, err)
	defer func() { testenv.Must(t, f.Close()) }()
	const fiemap = 0xc020660b
	request := struct {
		start, length           uint64
		_, _, extents, _        uint32
		logical, physical, size uint64
		_                       [32]byte
	}{start: uint64(off), length: blockBytes, extents: 1}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fiemap, uintptr(unsafe.Pointer(&request))); errno != 0 || request.size == 0 {
		t.Fatalf("%s has no block at %d: %v", path, off, errno)
	}
	return int64(request.physical) + off - int64(request.logical)
}

func (d thinDisk) remount(t *testing.T) {
	t.Helper()
	testenv.Must(t, unix.Unmount(d.mount, 0))
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.mount).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestRecordsSurviveARemountAfterAFailedSyncOfExt4(t *testing.T) {
	for _, blocks := range []string{"zeroed", "preallocated"} {
		t.Run(blocks, func(t *testing.T) {
			disk := newThinDisk(t)
			o := Options{Dir: filepath.Join(disk.mount, "1"), Cluster: "here", Broker: 1, SegmentBytes: 1 << 20, MemTableBytes: 1 << 20, Retention: -1, Reserve: 1, Foreground: true}
			v := mustOpen(t, o)
			journaltest.Append(t, v, part, journaltest.Event("before"))
			segment := filepath.Join(o.Dir, "log", log.SegmentName(1))
			f, err := os.OpenFile(segment, os.O_RDWR, 0)
			testenv.Must(t, err)
			if blocks == "preallocated" {
				testenv.Must(t, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_ZERO_RANGE, blockBytes, o.SegmentBytes-blockBytes))
			}
			testenv.Must(t, f.Close())

			repair := disk.failWrites(t, segment, 2*blockBytes)
			testenv.ErrorContains(t, appended(v, journaltest.Event(strings.Repeat("x", 5*blockBytes))), "fdatasync")
			repair()
			v.Abandon()
			if pagesOnlyInCache(t, segment) == 0 {
				t.Error("the page that failed reads the same from the cache and from the disk")
			}

			v = mustOpen(t, o)
			journaltest.Append(t, v, part, journaltest.Event("after"))
			want := len(journaltest.Replayed(t, v, part))
			testenv.Must(t, v.Close())
			disk.remount(t)
			v = mustOpen(t, o)
			defer v.Abandon()
			if got := len(journaltest.Replayed(t, v, part)); got != want || got < 2 {
				t.Errorf("%d entries after the remount, %d before it", got, want)
			}
		})
	}
}

func TestAnIndexWhoseWriteBackFailedAfterAKillIsRebuilt(t *testing.T) {
	disk := newThinDisk(t)
	o := Options{Dir: filepath.Join(disk.mount, "1"), Cluster: "here", Broker: 1, SegmentBytes: 1 << 20, MemTableBytes: 1 << 20, Retention: -1, Reserve: 1}
	v := mustOpen(t, o)
	flush(t, v)
	v.Abandon()
	manifest := filepath.Join(o.Dir, indexName, "MANIFEST")
	content, err := os.ReadFile(manifest)
	testenv.Must(t, err)
	f, err := os.OpenFile(manifest, os.O_RDWR, 0)
	testenv.Must(t, err)
	repair := disk.failWrites(t, manifest, 0)
	_, err = f.Write(content)
	testenv.Must(t, err)
	testenv.ErrorContains(t, f.Sync(), "sync")
	testenv.Must(t, f.Close())
	repair()
	v = mustOpen(t, o)
	defer v.Abandon()
	if r := v.Report(); r.Rebuilt != whyFailed {
		t.Errorf("rebuilt because %q", r.Rebuilt)
	}
}

func pagesOnlyInCache(t *testing.T, path string) (pages int) {
	t.Helper()
	dir, err := vfs.OpenReal(filepath.Dir(path))
	testenv.Must(t, err)
	f, err := dir.OpenRead(filepath.Base(path))
	testenv.Must(t, err)
	testenv.Must(t, vfs.OnlyInCache(f, func(int64, []byte) error { pages++; return nil }))
	testenv.Must(t, f.Close())
	return pages
}
