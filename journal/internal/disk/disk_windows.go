package disk

import (
	"os"

	"golang.org/x/sys/windows"
)

// NoFollow is the open flag that opens a symbolic link itself instead of its target.
const NoFollow = windows.FILE_FLAG_OPEN_REPARSE_POINT

// FlushCall names the system call behind Flush, for error messages.
const FlushCall = "FlushFileBuffers"

// Flush makes the data and size of f survive a power loss.
func Flush(f *os.File) error { return windows.FlushFileBuffers(windows.Handle(f.Fd())) }

// Allocate does nothing: NTFS allocates a file's blocks when its length is set.
func Allocate(*os.File, int64) error { return nil }

// Free returns the bytes that this user can still write under dir.
func Free(dir string) (int64, error) {
	var free uint64
	path, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &free, nil, nil)
	}
	if err != nil {
		return 0, &os.PathError{Op: "GetDiskFreeSpaceEx", Path: dir, Err: err}
	}
	return int64(free), nil
}

// TryLock takes an exclusive lock that lasts until f is closed or the process exits.
func TryLock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
}

// WriteBuffers writes a prefix of buffers at offset and returns its length in bytes.
func WriteBuffers(f *os.File, buffers [][]byte, offset int64) (int, error) {
	return f.WriteAt(buffers[0], offset)
}
