package disk

import (
	"errors"
	"os"
	"syscall"
	"time"
)

const (
	descriptorTimeout = 30 * time.Second
	descriptorRetry   = 10 * time.Millisecond
)

// OutOfDescriptors reports whether the process or the system had no file descriptor left.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// Open is os.OpenFile for private files. It waits out a shortage of descriptors, which says nothing about the disk.
func Open(path string, flags int) (*os.File, error) {
	deadline := time.Now().Add(descriptorTimeout)
	for {
		f, err := os.OpenFile(path, flags, 0o600)
		if !OutOfDescriptors(err) || time.Now().After(deadline) {
			return f, err
		}
		time.Sleep(descriptorRetry)
	}
}

// AwaitDescriptor waits out a shortage of descriptors on behalf of a library that cannot retry an open.
func AwaitDescriptor() {
	if f, err := Open(os.DevNull, os.O_RDONLY); err == nil {
		_ = f.Close() // nothing was written
	}
}
