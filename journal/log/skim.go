package log

import (
	"encoding/binary"
	"errors"
	"io"

	"lockstep/journal/vfs"
)

// skimWindow holds any group header or frame header, and is small enough that large batches stay unread.
const skimWindow = 8 << 10

// Skim visits the frames of a sealed segment without their payloads. It checks the CRC of small frames only, and cannot
// tell a damaged group header from the end, so the caller should know the last index to expect.
func Skim(dir vfs.FS, f vfs.File, h SegmentHeader, visit func(*GroupHeader, *Record)) error {
	buffer := make([]byte, skimWindow)
	var window []byte
	var windowAt int64
	var readErr error
	read := func(offset int64, n int) []byte {
		if offset < windowAt || offset+int64(n) > windowAt+int64(len(window)) {
			got, err := f.ReadAt(buffer, offset)
			if err != nil && !errors.Is(err, io.EOF) {
				readErr = err
			}
			clear(buffer[got:])
			window, windowAt = buffer, offset
		}
		return window[offset-windowAt:]
	}
	var r Record
	for offset := int64(Sector); ; {
		g, size, ok := parseGroupHeader(read(offset, groupMaxLen))
		if !ok || g.Volume != h.Volume || g.Segment != h.Number || g.Offset != offset || int(g.Length) < size {
			return readErr
		}
		at := offset + int64(size)
		for i := range uint64(g.Frames) {
			head := read(at, frameHeader)
			length, nameEnd := int(binary.LittleEndian.Uint32(head)), frameHeader+int(binary.LittleEndian.Uint16(head[60:]))
			var err error
			if length > skimWindow && length <= frameMax && nameEnd <= skimWindow {
				r, err = parseFrameHeader(read(at, nameEnd))
			} else {
				r, err = parseFrame(read(at, min(length, skimWindow)))
			}
			if err != nil || r.Index != g.First+i {
				return errors.Join(readErr, &Damage{dir.String(), h.Number, at, "frame is damaged"})
			}
			r.Pos, r.Entry.Payload = Position{h.Number, at, int32(length)}, nil
			visit(&g, &r)
			at += int64(length)
		}
		offset += int64(g.Length)
	}
}

// ReadFrame reads and checks one frame of a segment that no Log has open.
func ReadFrame(dir vfs.FS, f vfs.File, pos Position) (Record, error) {
	b := make([]byte, min(max(pos.Length, 0), frameMax))
	n, err := f.ReadAt(b, pos.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return Record{}, err
	}
	r, err := parseFrame(b[:n])
	if err != nil {
		return Record{}, &Damage{dir.String(), pos.Segment, pos.Offset, err.Error()}
	}
	r.Pos = pos
	return r, nil
}
