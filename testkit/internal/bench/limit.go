package bench

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"lockstep/journal/vfs"
)

// diskLimit is the rate in MB/s at which the bare disk takes synced copies of one stream: new files, written in parallel.
// A group is what a broker can sync at once, which is a producer's five batches and at most 4 MiB.
func (r run) diskLimit(copies int, batch batchSize) float64 {
	path := r.job.TempDir()
	dir, err := vfs.OpenReal(path)
	r.check("measure the disk", err)
	group := bytes.Repeat(payload, min(5*int(batch.bytes), 4<<20)/recordBytes)
	var writers errgroup.Group
	written, start := make(samples, copies), time.Now()
	for i := range copies {
		writers.Go(func() error {
			n, err := writeSynced(dir, fmt.Sprint(i), group, start.Add(r.Sample/4))
			written[i] = megabytes(n / recordBytes)
			return err
		})
	}
	err = writers.Wait()
	rate := written.median() / time.Since(start).Seconds()
	r.check("measure the disk", errors.Join(err, os.RemoveAll(path)))
	return rate
}

// writeSynced writes groups until the deadline or the size of a sample, and returns the bytes.
func writeSynced(dir vfs.FS, name string, group []byte, deadline time.Time) (n int, err error) {
	const size = maxFloodRecords * recordBytes
	f, err := dir.Create(name)
	if err != nil {
		return 0, err
	}
	if p, ok := f.(vfs.Preallocator); ok {
		if err = p.Preallocate(size); errors.Is(err, errors.ErrUnsupported) {
			err = nil
		}
	}
	for ; err == nil && n+len(group) <= size && (n == 0 || time.Now().Before(deadline)); n += len(group) {
		if err = f.WriteAt([][]byte{group}, int64(n)); err == nil {
			err = f.Sync()
		}
	}
	return n, errors.Join(err, f.Close())
}

// addLimit leaves the row out of a comparison of two builds, which have the same disk.
func (r run) addLimit(group, prefix string, copies int, limit samples) {
	if r.Against == "" {
		r.add(newRow(group, prefix+"limit", "MB/s", limit).of(fmt.Sprintf("bare disk, %d x", copies)))
	}
}
