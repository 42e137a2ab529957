package audit

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
)

// A segment index says where each stream's frames lie in one segment. Badger knows that too, but it cannot be opened
// beside a running process or read-only after a crash, and it forgets what snapshots cover.
//
//	head    indexHead, CRC
//	slots   one for each stream, sorted by name: slot, CRC of the slot and the name
//	blocks  the name, then each frame as varint differences from the previous frame
const indexVersion = 1

var errBadIndex = errors.New("the audit index is damaged: delete the audit-index folder of this volume, which clusterd rebuilds")

// Frame locates one frame of a stream.
type Frame struct {
	Type       log.RecordType
	Op         core.IndexOp
	Copy       bool // Index and WallMs are those of the copy, not of the original
	Unindexed  bool
	Seq        journal.Seq
	Index      uint64
	WallMs     int64 // 0 in format 1
	Base, Last core.Offset
	Pos        log.Position
}

type frameFields [8]int64

func (f *frameFields) frame(segment uint64) Frame {
	return Frame{
		Type: log.RecordType(f[0] & 7), Op: core.IndexOp(f[0] >> 3 & 7), Copy: f[0]&64 != 0, Unindexed: f[0]&128 != 0,
		Seq: journal.Seq(f[1]), Index: uint64(f[2]), WallMs: f[3], Base: core.Offset(f[4]), Last: core.Offset(f[5]),
		Pos: log.Position{Segment: segment, Offset: f[6], Length: int32(f[7])},
	}
}

// affects returns the offsets, inclusive, that the frame adds, replaces or removes.
func (f Frame) affects() (low, high core.Offset) {
	switch f.Op {
	case core.IndexAdd, core.IndexReplace:
		return f.Base, f.Last
	case core.IndexTruncate:
		return f.Base, math.MaxInt64
	default:
		return math.MaxInt64, -1
	}
}

type indexHead struct {
	Version   uint32
	Streams   uint32
	Segment   log.SegmentHeader
	LastIndex uint64
	LastMs    int64
	Control   quorum.Position // of the newest control entry
}

type slot struct {
	At                int64
	NameBytes, Bytes  uint32
	CRC               uint32
	FirstSeq, LastSeq journal.Seq
	Snapshot, Dropped journal.Seq // the newest of each; -1 for none
	Low, High         core.Offset
}

var (
	headBytes = binary.Size(indexHead{}) + crc32.Size
	slotBytes = binary.Size(slot{}) + crc32.Size
)

type blockBuilder struct {
	slot     slot
	previous frameFields
	bytes    []byte
}

type indexBuilder struct {
	head   indexHead
	blocks map[journal.Stream]*blockBuilder
}

func newIndexBuilder(h log.SegmentHeader) *indexBuilder {
	return &indexBuilder{indexHead{Version: indexVersion, Segment: h, LastIndex: h.First - 1}, map[journal.Stream]*blockBuilder{}}
}

func (x *indexBuilder) add(g *log.GroupHeader, r *log.Record) {
	x.head.LastIndex, x.head.LastMs = r.Index, g.WallMs
	if place, _ := quorum.Place(r.Entry); strings.HasPrefix(string(r.Stream), "control/") && x.head.Control.Less(place) {
		x.head.Control = place
	}
	b := x.blocks[r.Stream]
	if b == nil {
		b = &blockBuilder{slot: slot{FirstSeq: r.Seq, Snapshot: -1, Dropped: -1, Low: math.MaxInt64, High: -1}}
		x.blocks[r.Stream] = b
	}
	kind := int64(r.Type) | int64(r.Entry.Op)<<3
	if r.Copy {
		kind |= 64
	}
	if r.Unindexed {
		kind |= 128
	}
	fields := frameFields{kind, int64(r.Seq), int64(r.Index), g.WallMs, int64(r.Entry.Base), int64(r.Entry.Last), r.Pos.Offset, int64(r.Pos.Length)}
	for i, v := range fields {
		b.bytes = binary.AppendVarint(b.bytes, v-b.previous[i])
	}
	b.previous = fields
	s := &b.slot
	low, high := fields.frame(0).affects()
	s.Low, s.High = min(s.Low, low), max(s.High, high)
	s.FirstSeq, s.LastSeq = min(s.FirstSeq, r.Seq), max(s.LastSeq, r.Seq)
	if r.Type == log.RecordSnapshot {
		s.Snapshot = max(s.Snapshot, r.Seq)
	}
	if r.Type == log.RecordDrop {
		s.Dropped = max(s.Dropped, r.Seq)
	}
}

func appendChecked[T indexHead | slot](out []byte, value T, name journal.Stream) []byte {
	start := len(out)
	out, _ = binary.Append(out, binary.LittleEndian, value) // cannot fail for fixed-size types
	return binary.LittleEndian.AppendUint32(out, crc32.Update(crc32.ChecksumIEEE(out[start:]), crc32.IEEETable, []byte(name)))
}

func (x *indexBuilder) encode() []byte {
	names := slices.Sorted(maps.Keys(x.blocks))
	x.head.Streams = uint32(len(names))
	out := appendChecked(nil, x.head, "")
	at := int64(headBytes + len(names)*slotBytes)
	for _, name := range names {
		b := x.blocks[name]
		b.slot.At, b.slot.NameBytes, b.slot.Bytes, b.slot.CRC = at, uint32(len(name)), uint32(len(b.bytes)), crc32.ChecksumIEEE(b.bytes)
		out = appendChecked(out, b.slot, name)
		at += int64(len(name) + len(b.bytes))
	}
	for _, name := range names {
		out = append(append(out, name...), x.blocks[name].bytes...)
	}
	return out
}

// segmentIndex reads an encoded index piece by piece.
type segmentIndex struct{ *io.SectionReader }

func (x segmentIndex) bytes(at int64, n uint32) ([]byte, error) {
	if at < 0 || at > x.Size()-int64(n) {
		return nil, errBadIndex
	}
	b := make([]byte, n)
	_, err := x.ReadAt(b, at)
	return b, err
}

func (x segmentIndex) head() (h indexHead, ok bool) {
	b, err := x.bytes(0, uint32(headBytes))
	if err == nil {
		_, err = binary.Decode(b, binary.LittleEndian, &h)
	}
	return h, err == nil && h.Version == indexVersion && slices.Equal(b, appendChecked(nil, h, ""))
}

func (x segmentIndex) slot(i int) (s slot, name journal.Stream, err error) {
	b, err := x.bytes(int64(headBytes+i*slotBytes), uint32(slotBytes))
	if err != nil {
		return s, "", err
	}
	if _, err := binary.Decode(b, binary.LittleEndian, &s); err != nil {
		return s, "", err
	}
	text, err := x.bytes(s.At, s.NameBytes)
	if name = journal.Stream(text); err == nil && !slices.Equal(b, appendChecked(nil, s, name)) {
		err = errBadIndex
	}
	return s, name, err
}

// seek visits the streams from the given name on, until visit returns false.
func (x segmentIndex) seek(streams int, from journal.Stream, visit func(journal.Stream, slot) bool) error {
	buffer := make([]byte, max(len(from), 12))
	first := sort.Search(streams, func(i int) bool {
		// The search skips errors and checksums. Damage can mislead it only through the two slots around its result.
		_, _ = x.ReadAt(buffer[:12], int64(headBytes+i*slotBytes)) // At and NameBytes
		at, name := binary.LittleEndian.Uint64(buffer), buffer[:min(uint32(len(from)), binary.LittleEndian.Uint32(buffer[8:]))]
		_, _ = x.ReadAt(name, int64(at))
		return string(name) >= string(from)
	})
	for i := max(first-1, 0); i < streams; i++ {
		s, name, err := x.slot(i)
		if err != nil || name >= from && !visit(name, s) {
			return err
		}
	}
	return nil
}

func (x segmentIndex) frames(segment uint64, s slot, visit func(Frame)) error {
	b, err := x.bytes(s.At+int64(s.NameBytes), s.Bytes)
	if err != nil {
		return err
	}
	if crc32.ChecksumIEEE(b) != s.CRC {
		return errBadIndex
	}
	for fields := (frameFields{}); len(b) > 0; {
		for i := range fields {
			delta, n := binary.Varint(b)
			if n <= 0 {
				return errBadIndex
			}
			fields[i], b = fields[i]+delta, b[n:]
		}
		visit(fields.frame(segment))
	}
	return nil
}
