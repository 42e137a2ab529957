package vfs

import (
	"bytes"
	"errors"
	"io"
	"unsafe"
)

// Cached is implemented by Files whose reads may return what is not on the disk. When Linux fails to write a page back,
// it reports the error once and keeps the page in its cache as if it had been written.
//
// The error of either method matches errors.ErrUnsupported if the file system cannot do it.
type Cached interface {
	// ReadDisk is ReadAt without the cache. It writes pending changes back first, and must not run beside another call.
	// The offset, the length and the address of p are multiples of 4096.
	ReadDisk(p []byte, off int64) (int, error)
	// DropCache makes later reads go to the disk, except for pending changes.
	DropCache() error
}

// Evicter is implemented by Files that can free a part of their page cache.
type Evicter interface {
	// Evict frees the unchanged pages that lie wholly inside the range. It is advice, and does not affect the content.
	Evict(off, length int64)
}

const (
	page         = 4096
	compareBytes = 1 << 20
)

// Resync makes f durable as it reads now, although an earlier write or sync may have failed, in any process.
// A Sync alone would skip the pages that failed. Resync reports whether it found signs of such a failure.
func Resync(f File) (repaired bool, err error) {
	failed := f.Sync()
	c, ok := f.(Cached)
	if !ok {
		return false, failed
	}
	repaired = failed != nil
	err = OnlyInCache(f, func(off int64, cached []byte) error {
		repaired = true
		return f.WriteAt([][]byte{cached}, off)
	})
	if errors.Is(err, errors.ErrUnsupported) {
		err = failed
	} else if err == nil && repaired {
		err = f.Sync()
	}
	if err != nil {
		return false, err
	}
	// From here on the caller reads the disk itself, even where the comparison was not possible.
	if err := c.DropCache(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return false, err
	}
	return repaired, nil
}

// OnlyInCache visits the pages of f that read differently from the disk, or cannot be read from it. Another process may
// write to f meanwhile. The error matches errors.ErrUnsupported if the disk cannot be read directly.
func OnlyInCache(f File, visit func(off int64, cached []byte) error) error {
	c, ok := f.(Cached)
	if !ok {
		return errors.ErrUnsupported
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	step := min(compareBytes, (size+page-1)/page*page)
	buffers := comparison{f, c, make([]byte, step), pageAligned(step)}
	for start := int64(0); start < size; start += step {
		_, same, err := buffers.compare(start, step)
		for off := start; err == nil && !same && off < min(start+step, size); off += page {
			err = buffers.visitPage(off, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type comparison struct {
	file         File
	direct       Cached
	cached, disk []byte
}

func (c comparison) compare(off, length int64) (cached []byte, same bool, err error) {
	n, err := c.file.ReadAt(c.cached[:length], off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	// Any other error counts as a difference: ext4 can refuse to read a preallocated block whose first write failed.
	onDisk, err := c.direct.ReadDisk(c.disk[:length], off)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, false, err
	}
	return c.cached[:n], onDisk >= n && bytes.Equal(c.cached[:n], c.disk[:n]), nil
}

// visitPage reads the page twice, because a write between the reads of the cache and the disk makes them differ too.
func (c comparison) visitPage(off int64, visit func(int64, []byte) error) error {
	first, same, err := c.compare(off, page)
	if same || err != nil {
		return err
	}
	first = bytes.Clone(first)
	second, same, err := c.compare(off, page)
	if same || err != nil || !bytes.Equal(first, second) {
		return err
	}
	return visit(off, first)
}

func pageAligned(size int64) []byte {
	b := make([]byte, size+page)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % page
	return b[skip:][:size]
}
