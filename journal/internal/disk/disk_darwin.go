package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// FlushCall names the system call behind Flush, for error messages.
const FlushCall = "fcntl F_FULLFSYNC"

// Flush makes the data and size of f survive a power loss. On macOS fsync leaves data in the drive's cache,
// so unlike os.File.Sync this does not fall back to fsync on a file system without F_FULLFSYNC.
func Flush(f *os.File) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_FULLFSYNC, 0)
	return err
}

// Allocate does nothing: APFS copies on write, so reserved blocks would not guarantee that a write succeeds.
func Allocate(*os.File, int64) error { return nil }
