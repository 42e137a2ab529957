package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Preallocate implements Preallocator.
func (r *realFile) Preallocate(size int64) error {
	for {
		err := unix.Fallocate(int(r.f.Fd()), 0, 0, size)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &os.PathError{Op: "fallocate", Path: r.f.Name(), Err: err}
		}
	}
}
