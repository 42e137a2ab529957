package badger

import (
	"os"
	"syscall"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/log"
	"lockstep/testkit/testenv"
)

func TestBlocksAreReservedBeforeBadgerNeedsThem(t *testing.T) {
	if testing.Short() {
		t.Skip("uses a large input")
	}
	index, err := Open(Options{Dir: t.TempDir()})
	testenv.Must(t, err)
	t.Cleanup(func() { _ = index.Close() })
	stat := func(path string) (size, allocated int64) {
		info, err := os.Stat(path)
		if err != nil {
			return 0, 0
		}
		return info.Size(), info.Sys().(*syscall.Stat_t).Blocks * 512
	}
	first, second := index.room.path(1), index.room.path(2)
	if _, allocated := stat(first); allocated < 1<<20 {
		t.Skip("this file system cannot reserve blocks")
	}
	for seq := journal.Seq(1); ; {
		reserved := index.room.bytes
		for _, path := range []string{first, second, index.room.dir + heldSuffix} {
			_, allocated := stat(path)
			reserved = min(reserved, allocated)
		}
		var group log.Group
		for range 2000 {
			group.Records = append(group.Records, frame(1, seq, added(core.Offset(seq), core.Offset(seq))))
			seq++
		}
		testenv.Must(t, index.Apply(group))
		if size, _ := stat(second); size > 0 {
			if reserved < index.room.bytes {
				t.Fatalf("the second memtable began while a file had %d of %d bytes reserved", reserved, index.room.bytes)
			}
			return
		}
	}
}
