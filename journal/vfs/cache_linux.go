package vfs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ReadDisk implements Cached.
func (r *realFile) ReadDisk(p []byte, off int64) (int, error) {
	n, err := readDirect(r.f.Fd(), p, off)
	switch {
	case errors.Is(err, unix.EINVAL): // no O_DIRECT here, or it needs a coarser alignment
		err = errors.ErrUnsupported
	case err == nil && n < len(p):
		return n, io.EOF
	case err == nil:
		return n, nil
	}
	return 0, &os.PathError{Op: "read with O_DIRECT", Path: r.f.Name(), Err: err}
}

func readDirect(fd uintptr, p []byte, off int64) (n int, err error) {
	flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
	if err != nil {
		return 0, err
	}
	if _, err := unix.FcntlInt(fd, unix.F_SETFL, flags|unix.O_DIRECT); err != nil {
		return 0, err
	}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		n, err = unix.Pread(int(fd), p, off)
	}
	_, restored := unix.FcntlInt(fd, unix.F_SETFL, flags)
	return n, errors.Join(err, restored)
}

// DropCache implements Cached.
func (r *realFile) DropCache() error {
	if err := unix.Fadvise(int(r.f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return &os.PathError{Op: "fadvise", Path: r.f.Name(), Err: err}
	}
	return nil
}

// Evict implements Evicter.
func (r *realFile) Evict(off, length int64) {
	_ = unix.Fadvise(int(r.f.Fd()), off, length, unix.FADV_DONTNEED)
}
