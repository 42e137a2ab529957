package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"lockstep/journal/log"
	"lockstep/journal/vfs"
)

func indexPath(d vfs.FS, segment uint64) string {
	return filepath.Join(d.String(), "..", "audit-index", fmt.Sprintf("%016x.idx", segment))
}

func withIndexFile(path string, use func(segmentIndex) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err == nil {
		err = use(segmentIndex{io.NewSectionReader(f, 0, info.Size())})
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// storedHead returns the head of a segment's index file, if the file is complete and belongs to that segment.
func storedHead(d vfs.FS, h log.SegmentHeader) (head indexHead, ok bool) {
	err := withIndexFile(indexPath(d, h.Number), func(x segmentIndex) error {
		if head, ok = x.head(); !ok || head.Streams == 0 {
			return nil
		}
		last, _, err := x.slot(int(head.Streams) - 1)
		ok = last.At+int64(last.NameBytes)+int64(last.Bytes) == x.Size()
		return err
	})
	return head, err == nil && ok && head.Segment == h
}

// begunSegments lists the segments without the one that is only prepared.
func begunSegments(d vfs.FS) ([]uint64, error) {
	numbers, err := log.ListSegments(d)
	if n := len(numbers); n > 0 && prepared(d, numbers[n-1]) {
		numbers = numbers[:n-1]
	}
	return numbers, err
}

func withSegment(d vfs.FS, n uint64, use func(vfs.File, log.SegmentHeader) error) error {
	f, err := d.OpenRead(log.SegmentName(n))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	h, err := log.ReadSegmentHeader(d, n, f)
	if err != nil {
		return err
	}
	return use(f, h)
}

// WriteIndexes stores an index for each sealed segment from number from on that lacks one, so that a Reader need not
// scan it, and removes those of recycled segments. It returns the number to pass next time.
func WriteIndexes(ctx context.Context, path string, from uint64) (uint64, error) {
	d, err := dir(path)
	if err != nil {
		return from, err
	}
	numbers, err := begunSegments(d)
	if err != nil || len(numbers) == 0 {
		return from, err
	}
	folder := filepath.Dir(indexPath(d, 0))
	files, _ := os.ReadDir(folder) // it may not exist yet
	if len(files) == 0 {
		from = 0
	}
	for _, file := range files {
		var n uint64
		if _, notOurs := fmt.Sscanf(file.Name(), "%x.idx", &n); notOurs == nil {
			if _, retained := slices.BinarySearch(numbers, n); !retained {
				err = errors.Join(err, os.Remove(filepath.Join(folder, file.Name())))
			}
		}
	}
	for _, n := range numbers[:len(numbers)-1] {
		if n < from || ctx.Err() != nil {
			continue
		}
		if failed := writeIndex(d, n); !errors.Is(failed, fs.ErrNotExist) { // else it was recycled meanwhile
			err = errors.Join(err, failed)
		}
	}
	return numbers[len(numbers)-1], err
}

func writeIndex(d vfs.FS, n uint64) error {
	return withSegment(d, n, func(f vfs.File, h log.SegmentHeader) error {
		if _, ok := storedHead(d, h); ok {
			return nil
		}
		x, path := newIndexBuilder(h), indexPath(d, n)
		if err := log.Skim(d, f, h, x.add); err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		return os.WriteFile(path, x.encode(), 0o600) // storedHead rejects a partial file
	})
}
