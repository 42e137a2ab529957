package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// legacyRunBytes bounds how many bytes of uncompressed messages are merged into one batch.
const legacyRunBytes = 64 << 10

// legacyMessage is a message of format v0 or v1, which Kafka wrote before 0.11 and on request until 3.9.
type legacyMessage struct {
	Record
	magic      byte
	attributes int16 // codec and timestamp type, in the same bits as in format v2
}

func (m legacyMessage) codec() Codec { return Codec(m.attributes & codecMask) }

func isLegacy(p []byte) bool { return len(p) > posMagic && p[posMagic] < magic }

// UpConvert rewrites the v0 and v1 messages of a fetch response as v2 batches with the same offsets, timestamps, keys,
// values and codec. Messages below offset from are dropped. Old messages have no leader epoch, so they take that of
// the batch before them, starting with epoch. A response without old messages is returned as it is.
func UpConvert(records []byte, from int64, epoch int32) (out []byte, converted bool, err error) {
	rest, unchanged := records, records
	for {
		if !isLegacy(rest) {
			b, tail, parseErr := Parse(rest)
			if parseErr != nil {
				break // the caller parses the result and decides whether a truncated batch is an error
			}
			rest, epoch = tail, max(epoch, b.LeaderEpoch)
			continue
		}
		out, converted = append(out, unchanged[:len(unchanged)-len(rest)]...), true
		run, attributes, tail, err := readLegacyRun(rest)
		if errors.Is(err, ErrShort) && len(rest) < len(records) {
			return out, true, nil // the response was cut at its size limit
		}
		if err == nil {
			out, err = appendConverted(out, slices.DeleteFunc(run, func(r Record) bool { return r.Offset < from }), attributes, epoch)
		}
		if err != nil {
			return nil, false, fmt.Errorf("v%d message at offset %d: %w", rest[posMagic], int64(binary.BigEndian.Uint64(rest)), err)
		}
		rest, unchanged = tail, tail
	}
	if !converted {
		return records, false, nil
	}
	return append(out, unchanged...), true, nil
}

// readLegacyRun reads the records of one batch: a compressed message set, or consecutive uncompressed messages.
func readLegacyRun(p []byte) (run []Record, attributes int16, rest []byte, err error) {
	first, rest, err := readLegacy(p)
	if err != nil {
		return nil, 0, nil, err
	}
	if first.codec() != None {
		run, err = first.unwrap()
		return run, first.attributes, rest, err
	}
	run = []Record{first.Record}
	for len(p)-len(rest) < legacyRunBytes {
		next, tail, nextErr := readLegacy(rest)
		// A v2 batch has one append time for all of its records.
		sameTime := first.attributes&attrAppendTime == 0 || next.Timestamp == first.Timestamp
		if nextErr != nil || next.attributes != first.attributes || !sameTime || next.Offset-first.Offset >= math.MaxInt32 {
			break
		}
		run, rest = append(run, next.Record), tail
	}
	return run, first.attributes, rest, nil
}

func readLegacy(p []byte) (m legacyMessage, rest []byte, err error) {
	if len(p) <= posMagic {
		return m, nil, ErrShort
	}
	end := int64(int32(binary.BigEndian.Uint32(p[posLength:]))) + lengthBias
	switch {
	case !isLegacy(p) || end <= posMagic:
		return m, nil, fmt.Errorf("invalid header: magic %d, length %d", p[posMagic], end-lengthBias)
	case end > int64(len(p)):
		return m, nil, ErrShort
	case crc32.ChecksumIEEE(p[posMagic:end]) != binary.BigEndian.Uint32(p[lengthBias:]):
		return m, nil, errors.New("CRC mismatch")
	}
	if m.magic = p[posMagic]; m.magic == 0 {
		var v0 kmsg.MessageV0
		err = v0.ReadFrom(p[:end])
		m.Record = Record{Offset: v0.Offset, Timestamp: -1, Key: v0.Key, Value: v0.Value}
		m.attributes = int16(v0.Attributes) & codecMask
	} else {
		var v1 kmsg.MessageV1
		err = v1.ReadFrom(p[:end])
		m.Record = Record{Offset: v1.Offset, Timestamp: v1.Timestamp, Key: v1.Key, Value: v1.Value}
		m.attributes = int16(v1.Attributes) & (codecMask | attrAppendTime)
	}
	return m, p[end:], err
}

// unwrap returns the records inside a compressed message, with absolute offsets.
func (m legacyMessage) unwrap() ([]Record, error) {
	if m.magic == 0 && m.codec() == LZ4 {
		m.Value = repairLZ4Header(m.Value)
	}
	src, done, err := decompress(m.codec(), m.Value, MaxDecompressed)
	if err != nil {
		return nil, err
	}
	p, err := io.ReadAll(src)
	done()
	if err != nil {
		return nil, err
	}
	var run []Record
	for len(p) > 0 || len(run) == 0 {
		var inner legacyMessage
		if inner, p, err = readLegacy(p); err != nil || inner.codec() != None {
			return nil, fmt.Errorf("message %d of the compressed set is damaged", len(run))
		}
		if m.attributes&attrAppendTime != 0 {
			inner.Timestamp = m.Timestamp
		}
		run = append(run, inner.Record)
	}
	if m.magic == 1 { // inner offsets are relative, and the wrapper has the absolute offset of the last one
		base := m.Offset - run[len(run)-1].Offset
		for i := range run {
			run[i].Offset += base
		}
	}
	return run, nil
}

// repairLZ4Header fixes the one-byte frame checksum, which Kafka computed over the wrong bytes in format v0 (KIP-57).
// The LZ4 library does not export its hash, so this tries each value. The message's CRC has already covered the frame.
func repairLZ4Header(frame []byte) []byte {
	const flagsAt, hasContentSize = 4, 0x08
	checksumAt := 6
	if len(frame) > flagsAt && frame[flagsAt]&hasContentSize != 0 {
		checksumAt += 8
	}
	if len(frame) <= checksumAt {
		return frame
	}
	frame = slices.Clone(frame)
	for range 256 {
		if valid, err := lz4.ValidFrameHeader(frame); valid && err == nil {
			break
		}
		frame[checksumAt]++
	}
	return frame
}

// appendConverted appends one v2 batch. Unlike Build it keeps the offsets of the records, which may have gaps.
func appendConverted(out []byte, run []Record, attributes int16, epoch int32) ([]byte, error) {
	if len(run) == 0 {
		return out, nil
	}
	first := run[0]
	b := kmsg.RecordBatch{
		FirstOffset: first.Offset, PartitionLeaderEpoch: epoch, Magic: magic, Attributes: attributes, LastOffsetDelta: -1,
		FirstTimestamp: first.Timestamp, MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(len(run)),
	}
	var body, encoded []byte
	for _, r := range run {
		delta := r.Offset - first.Offset
		if delta <= int64(b.LastOffsetDelta) || delta >= math.MaxInt32 {
			return nil, fmt.Errorf("offset %d cannot follow offset %d", r.Offset, first.Offset+int64(b.LastOffsetDelta))
		}
		b.LastOffsetDelta, b.MaxTimestamp = int32(delta), max(b.MaxTimestamp, r.Timestamp)
		encoded = appendRecord(encoded[:0], r, r.Timestamp-first.Timestamp, delta)
		body = appendChunk(body, encoded)
	}
	body, err := compress(Codec(attributes&codecMask), body)
	if err != nil {
		return nil, err
	}
	b.Records, b.Length = body, int32(HeaderLen-lengthBias+len(body))
	start := len(out)
	out = b.AppendTo(out)
	written := header(out[start:])
	written.seal()
	return out, nil
}
