package vfs

// Preallocator is implemented by Files that can get disk blocks without writing them.
type Preallocator interface {
	// Preallocate extends the file to size with reserved blocks that read as zeros. The new size is durable after Sync.
	// The error matches errors.ErrUnsupported if the file system cannot do this.
	Preallocate(size int64) error
}
