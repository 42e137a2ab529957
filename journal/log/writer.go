package log

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"lockstep/journal/vfs"
)

// groupFrames bounds the frames of one group, so that its index update fits into one transaction.
const groupFrames = 8 << 10

// gatherMin is the payload size from which the group buffer refers to it instead of copying it.
const gatherMin = 2 << 10

// writer is what only the writer's goroutine touches.
type writer struct {
	log    *Log
	active *segment
	off    int64  // where the next group goes
	next   uint64 // index of the next frame
	hash   Hash   // the chain behind next-1
	pin    vfs.File
	pinned uint64 // counter of the newest pin
	live   []uint64

	leftovers leftovers // of the active segment

	buf     []byte // group buffer, reused: headers, small payloads, CRCs, padding
	gather  [][]byte
	headers [][]byte // in buf: the group's, then each frame's
	records []*Record
	marks   []Mark

	uncached []extent // of the last group

	bulkBytes   int64 // written to the active segment in large groups
	smallGroups int   // since the last large group
	zeroedTo    int64 // where zeroAhead stopped in the active segment
	load        syncLoad

	observeSync atomic.Pointer[func(time.Duration)]
	busySince   atomic.Pointer[time.Time] // nil between groups
}

func (w *writer) run() {
	defer w.log.ended.Done()
	var group []*Item
	for {
		items, ok := w.log.take(group[:0])
		if !ok {
			return
		}
		group = items
		err := w.log.Err()
		if err == nil {
			w.busySince.Store(new(time.Now()))
			if err = w.commit(items); err != nil {
				err = w.log.fail(err)
			}
			w.busySince.Store(nil)
		}
		for i, it := range items {
			it.answer(err)
			items[i] = nil
		}
		w.evict() // after the answers, so that acks do not wait for it
	}
}

// take waits for work and removes one group from the queue. No timer: the group is what queued while
// the writer was away.
func (l *Log) take(to []*Item) ([]*Item, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) == 0 && !l.closing {
		l.work.Wait()
	}
	if len(l.queue) == 0 || l.abandon {
		return to, false
	}
	n, bytes, frames := 0, 0, 0
	maxBytes := int(min(int64(l.o.GroupBytes), l.o.segmentSize(l.w.active.header.Number)/2))
	for n < len(l.queue) {
		it := l.queue[n]
		if n > 0 && it.copies() {
			break // Live is asked when everything before the copy has reached Sink
		}
		for i := range it.Records {
			bytes += frameSize(&it.Records[i])
		}
		frames += len(it.Records)
		if n > 0 && (bytes > maxBytes || frames > groupFrames) {
			break
		}
		n++
	}
	to = append(to, l.queue[:n]...)
	rest := copy(l.queue, l.queue[n:])
	clear(l.queue[rest:])
	l.queue = l.queue[:rest]
	return to, true
}

func (it *Item) copies() bool { return len(it.Records) > 0 && it.Records[0].Copy }

// commit makes one group durable and known.
func (w *writer) commit(items []*Item) error {
	w.records = w.records[:0]
	list, retires, seal := false, false, false
	for _, it := range items {
		if it.chore != nil {
			if err := it.chore(w); err != nil {
				return err
			}
		}
		if it.seal == w.active.header.Number {
			list, seal = true, true
		}
		if it.retire > 0 {
			w.live = slices.DeleteFunc(slices.Clone(w.live), func(n uint64) bool { return n == it.retire })
			list, retires = true, true
		}
		for i := range it.Records {
			if r := &it.Records[i]; !r.Copy || w.log.o.Live(r) {
				w.records = append(w.records, r)
			}
		}
	}
	if len(w.records) == 0 && !list {
		return nil
	}
	// The first group of a segment says which segments are retained. A crash between the header of a segment
	// and its first group leaves one that was begun without a list: whoever goes on in it writes the list.
	if list = list || (w.off == Sector && w.active.header.Number > 1); list {
		w.records = slices.Insert(w.records, 0, w.segmentList())
	}
	w.marks = w.log.o.Witness.siblings(w.marks[:0], w.log.o.Broker)
	length := w.length()
	if seal || w.off+int64(length) > w.active.size {
		if err := w.switchSegment(length + padded(frameHeader+frameCRC+8*(len(w.live)+1))); err != nil {
			return err
		}
		if list {
			w.records = w.records[1:] // it does not name the new segment
		}
		w.records = slices.Insert(w.records, 0, w.segmentList())
		length = w.length()
	}
	w.encode(length)
	if ahead := w.zeroAhead(length); len(ahead) > 0 {
		w.gather = append(w.gather, ahead)
	} else if rest := w.restOfPage(length); len(rest) > 0 {
		w.gather = append(w.gather, rest)
	}
	if err := w.active.file.WriteAt(w.gather, w.off); err != nil {
		return err
	}
	clear(w.gather)
	// A segment is given up only once its copies and the new list are on disk, with durability=os too.
	if w.log.o.Durability == Fsync || retires {
		if err := w.syncGroup(); err != nil {
			return err
		}
		w.noteUncached()
	}
	hash := w.chain()
	g := Group{First: w.next, Last: w.next + uint64(len(w.records)) - 1, Hash: hash, Records: w.records}
	w.off += int64(length)
	w.account(length, items[0].copies())
	w.next, w.hash = g.Last+1, hash
	w.log.groups.Add(1)
	w.log.bytes.Add(uint64(length))
	if w.log.o.Durability == Fsync {
		w.log.o.Witness.Publish(w.mark())
	}
	err := w.log.o.Sink(g)
	clear(w.records)
	return err
}

func (w *writer) mark() Mark {
	return Mark{Volume: w.log.meta.Volume, Broker: w.log.meta.Broker, Index: w.next - 1, Hash: w.hash}
}

func (w *writer) segmentList() *Record {
	r := &Record{Type: RecordSegments}
	for _, n := range w.live {
		r.Entry.Payload = binary.LittleEndian.AppendUint64(r.Entry.Payload, n)
	}
	return r
}

func (w *writer) length() int {
	n := groupHeaderSize(len(w.marks))
	for _, r := range w.records {
		n += frameSize(r)
	}
	return padded(n)
}

// encode renders the group into the gather list. Large payloads are
// referred to, everything else is copied into the reused buffer.
func (w *writer) encode(length int) {
	need := groupHeaderSize(len(w.marks)) + Sector
	for _, r := range w.records {
		need += frameSize(r)
		if len(r.Entry.Payload) >= gatherMin {
			need -= len(r.Entry.Payload)
		}
	}
	if cap(w.buf) < need {
		w.buf = make([]byte, 0, max(need, 2*cap(w.buf)))
	}
	g := GroupHeader{
		Segment: w.active.header.Number, Offset: w.off, Volume: w.log.meta.Volume, First: w.next,
		Frames: uint32(len(w.records)), Length: uint32(length), Prev: w.hash, Marks: w.marks, WallMs: time.Now().UnixMilli(),
	}
	b := appendGroupHeader(w.buf[:0], &g)
	w.headers = append(w.headers[:0], b[:len(b)-frameCRC])
	w.gather = w.gather[:0]
	chunk, off := 0, len(b)
	for i, r := range w.records {
		r.Index = w.next + uint64(i)
		size := frameSize(r)
		r.Pos = Position{w.active.header.Number, w.off + int64(off), int32(size)}
		start := len(b)
		b = appendFrameHeader(b, r)
		payload := r.Entry.Payload
		w.headers = append(w.headers, b[start:])
		crc := crc32.Checksum(b[start:], castagnoli)
		crc = appendCRC(crc, payload)
		if len(payload) >= gatherMin {
			w.gather = append(w.gather, b[chunk:len(b):len(b)], payload)
			chunk = len(b)
		} else {
			b = append(b, payload...)
		}
		r.CRC = crc
		b = binary.LittleEndian.AppendUint32(b, crc)
		off += size
	}
	b = append(b, zeros[:length-off]...)
	w.gather = append(w.gather, b[chunk:])
	w.buf = b
}

// chain returns the hash behind the encoded group. Only the next group stores it, so the hasher can digest the payloads
// while this one is written and synced.
func (w *writer) chain() Hash {
	hash := link(w.hash, w.headers[0], Hash{})
	for i, r := range w.records {
		hash = link(hash, w.headers[i+1], digests.of(r.Entry.Payload))
	}
	return hash
}

var zeros [1 << 20]byte
