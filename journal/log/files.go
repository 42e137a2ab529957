package log

import (
	"io/fs"
	"slices"
	"sync"

	"lockstep/journal/vfs"
)

// maxOpenSealed is how many sealed segments of one volume are open at a time.
const maxOpenSealed = 8

// fileCache keeps a volume's descriptor use independent of its size.
type fileCache struct {
	dir vfs.FS

	mu   sync.Mutex
	idle sync.Cond      // signalled when a file loses its last user
	open []*segmentFile // unpinned open files, least recently used first
}

func newFileCache(dir vfs.FS) *fileCache {
	c := &fileCache{dir: dir}
	c.idle.L = &c.mu
	return c
}

// segmentFile is a vfs.File that is opened on demand. The active segment is pinned, because a sync is only sure to
// report a failed write on the descriptor that made it. The cache's mutex guards the fields.
type segmentFile struct {
	cache  *fileCache
	name   string
	file   vfs.File // nil while evicted
	users  int
	pinned bool
	closed bool
}

// evict closes the least recently used idle file and reports whether there was one.
func (c *fileCache) evict() bool {
	i := slices.IndexFunc(c.open, func(f *segmentFile) bool { return f.users == 0 })
	if i < 0 {
		return false
	}
	_ = c.open[i].file.Close() // a sealed segment is already synced
	c.open[i].file = nil
	c.open = slices.Delete(c.open, i, i+1)
	return true
}

func (c *fileCache) remove(f *segmentFile) {
	if i := slices.Index(c.open, f); i >= 0 {
		c.open = slices.Delete(c.open, i, i+1)
	}
}

// acquire returns the open file, which stays open until release.
func (f *segmentFile) acquire() (vfs.File, error) {
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	for f.file == nil {
		switch {
		case f.closed:
			return nil, fs.ErrClosed
		case len(c.open) < maxOpenSealed:
			file, err := c.dir.Open(f.name)
			if err != nil {
				return nil, err
			}
			f.file = file
		case !c.evict():
			c.idle.Wait()
		}
	}
	if !f.pinned {
		c.remove(f)
		c.open = append(c.open, f)
	}
	f.users++
	return f.file, nil
}

func (f *segmentFile) release() {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	if f.users--; f.users == 0 {
		f.cache.idle.Broadcast()
	}
}

// pin keeps the file open until unpin, and returns it.
func (f *segmentFile) pin() (vfs.File, error) {
	file, err := f.acquire()
	if err != nil {
		return nil, err
	}
	defer f.release()
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.pinned = true
	f.cache.remove(f)
	return file, nil
}

func (f *segmentFile) unpin() {
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	f.pinned = false
	if c.open = append(c.open, f); len(c.open) > maxOpenSealed {
		c.evict()
	}
}

func (f *segmentFile) ReadAt(p []byte, offset int64) (int, error) {
	file, err := f.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.ReadAt(p, offset)
}

func (f *segmentFile) WriteAt(buffers [][]byte, offset int64) error {
	file, err := f.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	return file.WriteAt(buffers, offset)
}

func (f *segmentFile) Sync() error {
	file, err := f.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	return file.Sync()
}

func (f *segmentFile) Size() (int64, error) {
	file, err := f.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.Size()
}

// Close must not run while the file has users.
func (f *segmentFile) Close() error {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.cache.remove(f)
	file := f.file
	f.file, f.closed = nil, true
	if file == nil {
		return nil
	}
	return file.Close()
}
