package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// FlushCall names the system call behind Flush, for error messages.
const FlushCall = "fdatasync"

// Flush makes the data and size of f survive a power loss.
func Flush(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// Allocate reserves blocks for the first size bytes of f without changing its length.
// It does nothing on a file system that cannot reserve blocks.
func Allocate(f *os.File, size int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size)
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
