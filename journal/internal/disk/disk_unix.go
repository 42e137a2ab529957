//go:build linux || darwin

package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// NoFollow is the open flag that refuses a symbolic link.
const NoFollow = unix.O_NOFOLLOW

// Free returns the bytes that an unprivileged process can still write under dir.
func Free(dir string) (int64, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return int64(stat.Bavail) * int64(stat.Bsize), nil
}

// TryLock takes an exclusive lock that lasts until f is closed or the process exits.
func TryLock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// WriteBuffers writes a prefix of buffers at offset and returns its length in bytes.
func WriteBuffers(f *os.File, buffers [][]byte, offset int64) (int, error) {
	return unix.Pwritev(int(f.Fd()), buffers, offset)
}
