package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"lockstep/journal"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
	"lockstep/journal/vfs"
)

// indexMemory bounds the indexes that a Reader builds in memory. The rest goes to a temporary file.
const indexMemory = 8 << 20

// ReadOptions control how a volume is opened for reading.
type ReadOptions struct {
	// Verify reads every byte and checks the hash chain instead of trusting stored indexes.
	Verify bool
	// Progress is called after each segment. Optional.
	Progress func(path string, done, total int)
}

// Reader looks up the streams of a volume as it was when opened. The volume may be in use; a read then fails if its
// segment was recycled, and succeeds on a new Reader. A Reader is for one goroutine.
type Reader struct {
	Path     string
	Meta     log.Meta
	Last     uint64          // the newest index
	LastMs   int64           // when it was written; 0 in format 1
	Control  quorum.Position // the newest control entry
	Marks    []log.Mark      // how far the other volumes were durable
	Problems []string        // damage, and data that should be there and is not

	dir      vfs.FS
	pinned   uint64 // an index that was durable
	segments []*segment
	inMemory int
	spill    *os.File
	spilled  int64
	file     vfs.File // the segment that was read last
	fileOf   uint64

	prefixes  []string // of the streams in preloaded
	preloaded map[journal.Stream][]block
}

type segment struct {
	head  indexHead
	built *io.SectionReader // nil if the index is a file of the volume
}

// Open indexes the segments that have no stored index. It writes nothing to the volume.
func Open(ctx context.Context, path string, o ReadOptions) (*Reader, error) {
	d, err := dir(path)
	if err != nil {
		return nil, err
	}
	meta, err := log.ReadMeta(d)
	if err != nil {
		return nil, err
	}
	var previous []string
	for try := 0; ; try++ {
		r := &Reader{Path: path, Meta: meta, dir: d}
		if err := r.load(ctx, o); err != nil {
			r.Close()
			return nil, err
		}
		// A running writer can look like damage, but not twice at the same place.
		if len(r.Problems) == 0 || slices.Equal(r.Problems, previous) || try == tries {
			return r, nil
		}
		previous = r.Problems
		r.Close()
	}
}

func (r *Reader) problem(file, format string, args ...any) {
	r.Problems = append(r.Problems, Problem{r.dir.String(), file, -1, fmt.Sprintf(format, args...)}.String())
}

func (r *Reader) load(ctx context.Context, o ReadOptions) error {
	pin, _, pinned, pinErr := log.ReadPin(r.dir)
	if r.pinned = pin.Index; !pinned || pinErr != nil {
		r.problem("pin", "is missing or damaged, so a truncation could go unnoticed")
	}
	numbers, err := begunSegments(r.dir)
	if err != nil {
		return err
	}
	var chain log.Hash
	for i, n := range numbers {
		err := withSegment(r.dir, n, func(f vfs.File, h log.SegmentHeader) (err error) {
			if k := len(r.segments); k > 0 && r.segments[k-1].head.Segment.Number == n-1 {
				if r.Last+1 != h.First {
					r.problem(log.SegmentName(n-1), "entries %d to %d are missing or unreadable", r.Last+1, h.First-1)
				} else if o.Verify && chain != h.Prev {
					r.problem(log.SegmentName(n-1), "its hash chain does not lead to the next segment")
				}
			}
			active := i == len(numbers)-1
			if head, ok := storedHead(r.dir, h); ok && !active && !o.Verify {
				r.add(&segment{head: head})
				return nil
			}
			chain, err = r.scan(f, h, active, o.Verify)
			return err
		})
		if damage, ok := errors.AsType[*log.Damage](err); ok {
			r.Problems = append(r.Problems, damage.Error())
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, log.ErrPrepared) {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if o.Progress != nil {
			o.Progress(r.Path, i+1, len(numbers))
		}
	}
	if pin.Index > r.Last {
		r.problem("pin", "the journal is truncated: index %d was durable, but it ends at %d", pin.Index, r.Last)
	}
	return r.checkRetained()
}

func (r *Reader) add(s *segment) {
	r.segments = append(r.segments, s)
	r.Last, r.LastMs = s.head.LastIndex, max(r.LastMs, s.head.LastMs)
	if r.Control.Less(s.head.Control) {
		r.Control = s.head.Control
	}
}

func (r *Reader) scan(f vfs.File, h log.SegmentHeader, active, chained bool) (log.Hash, error) {
	x := newIndexBuilder(h)
	scanner := log.Scanner{Dir: r.dir, Volume: r.Meta.Volume, Unchained: !chained}
	end, err := scanner.Scan(f, h, func(g *log.GroupHeader, records []log.Record) error {
		for i := range records {
			x.add(g, &records[i])
		}
		r.Marks = g.Marks
		return nil
	})
	if err != nil {
		return end.Hash, err
	}
	if end.Stop != nil && (!active || end.Next <= r.pinned || end.Acknowledged && !r.readableNow(f, h, end.Offset)) {
		r.Problems = append(r.Problems, fmt.Sprintf("%v (entry %d)", end.Stop, end.Next))
	}
	built, err := r.keep(x.encode())
	r.add(&segment{x.head, built})
	return end.Hash, err
}

// readableNow reports whether a scan stopped at offset only because it had caught up with a running writer.
func (r *Reader) readableNow(f vfs.File, h log.SegmentHeader, offset int64) (readable bool) {
	scanner := log.Scanner{Dir: r.dir, Volume: r.Meta.Volume}
	_, _ = scanner.Scan(f, h, func(g *log.GroupHeader, _ []log.Record) error {
		if readable = g.Offset >= offset; readable {
			return io.EOF
		}
		return nil
	})
	return readable
}

func (r *Reader) keep(index []byte) (_ *io.SectionReader, err error) {
	size := int64(len(index))
	if r.inMemory += len(index); r.inMemory <= indexMemory {
		return io.NewSectionReader(bytes.NewReader(index), 0, size), nil
	}
	if r.spill == nil {
		if r.spill, err = os.CreateTemp("", "lockstep-audit-"); err != nil {
			return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
		}
		_ = os.Remove(r.spill.Name()) // where an open file cannot be removed, Close does it
	}
	_, err = r.spill.WriteAt(index, r.spilled)
	r.spilled += size
	return io.NewSectionReader(r.spill, r.spilled-size, size), err
}

// checkRetained compares the segments with the newest list of those that the log retains.
func (r *Reader) checkRetained() error {
	lists, err := r.Stream("")
	if err != nil || len(lists.blocks) == 0 {
		return err
	}
	var newest Frame
	if err := lists.load(lists.blocks[len(lists.blocks)-1], func(f Frame) { newest = f }); err != nil {
		return err
	}
	list, err := lists.Read(newest)
	if err != nil {
		return err
	}
	present := map[uint64]bool{}
	for _, s := range r.segments {
		present[s.head.Segment.Number] = true
	}
	for _, n := range log.SegmentList(list.Payload) {
		if !present[n] {
			r.problem(log.SegmentName(n), "is missing although the log retains it")
		}
	}
	return nil
}

func (r *Reader) withIndex(s *segment, use func(segmentIndex) error) error {
	if s.built != nil {
		return use(segmentIndex{s.built})
	}
	return withIndexFile(indexPath(r.dir, s.head.Segment.Number), use)
}

func (r *Reader) seek(from journal.Stream, visit func(journal.Stream, block) bool) error {
	for _, s := range r.segments {
		if err := r.withIndex(s, func(x segmentIndex) error {
			return x.seek(int(s.head.Streams), from, func(name journal.Stream, at slot) bool { return visit(name, block{at, s}) })
		}); err != nil {
			return err
		}
	}
	return nil
}

// Streams lists the streams with a prefix that have any frame left, sorted.
func (r *Reader) Streams(prefix string) ([]journal.Stream, error) {
	names := map[journal.Stream]bool{}
	err := r.seek(journal.Stream(prefix), func(name journal.Stream, _ block) bool {
		if strings.HasPrefix(string(name), prefix) {
			names[name] = true
		}
		return names[name]
	})
	return slices.Sorted(maps.Keys(names)), err
}

// HashAt computes the hash chain up to an index. ok is false if no retained segment has that index.
func (r *Reader) HashAt(index uint64) (hash log.Hash, ok bool, err error) {
	for _, s := range r.segments {
		if s.head.Segment.First <= index && index <= s.head.LastIndex {
			scanner := log.Scanner{Dir: r.dir, Volume: r.Meta.Volume, HashAt: map[uint64]log.Hash{index: {}}}
			err := withSegment(r.dir, s.head.Segment.Number, func(f vfs.File, h log.SegmentHeader) error {
				_, err := scanner.Scan(f, h, nil)
				return err
			})
			return scanner.HashAt[index], true, err
		}
	}
	return hash, false, nil
}

// Close releases the Reader's files.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.file.Close()
	}
	if r.spill != nil {
		_ = r.spill.Close()
		_ = os.Remove(r.spill.Name())
	}
}
