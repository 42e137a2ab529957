package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/testkit/testenv"
)

// encodeLegacy encodes a message whose timestamp is 1000 plus its offset.
func encodeLegacy(version, attributes int8, offset int64, value []byte) []byte {
	p := (&kmsg.MessageV0{Offset: offset, Attributes: attributes, Value: value}).AppendTo(nil)
	if version == 1 {
		p = (&kmsg.MessageV1{Offset: offset, Magic: 1, Attributes: attributes, Timestamp: 1000 + offset, Value: value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(p[posLength:], uint32(len(p)-lengthBias))
	binary.BigEndian.PutUint32(p[lengthBias:], crc32.ChecksumIEEE(p[posMagic:]))
	return p
}

func legacySet(version int8, offsets ...int64) (set []byte) {
	for _, offset := range offsets {
		set = append(set, encodeLegacy(version, 0, offset, []byte("v"))...)
	}
	return set
}

func wrapLegacy(t testing.TB, version int8, attributes Codec, offset int64, set []byte) []byte {
	value, err := compress(attributes&codecMask, set)
	testenv.Must(t, err)
	if version == 0 && attributes == LZ4 {
		value[6]++ // Kafka wrote a wrong frame checksum in this format
	}
	return encodeLegacy(version, int8(attributes), offset, value)
}

// summarizeBatches renders each batch as e<epoch> followed by offset@timestamp of its records.
func summarizeBatches(t *testing.T, p []byte) string {
	var words []string
	for len(p) > 0 {
		b, rest, err := Parse(p)
		testenv.Must(t, err)
		p, words = rest, append(words, fmt.Sprint("e", b.LeaderEpoch))
		err = b.Each(0, func(r Record) bool {
			words = append(words, fmt.Sprintf("%d@%d", r.Offset, r.Timestamp))
			return true
		})
		if err != nil || Validate(b) != nil {
			t.Fatal(err, Validate(b))
		}
	}
	return strings.Join(words, " ")
}

func TestUpConvertKeepsOffsetsAndTimestamps(t *testing.T) {
	modern := Build(Batch{BaseOffset: 6, LeaderEpoch: 3}, []Record{{Timestamp: 9}}).Bytes
	damaged := legacySet(1, 5)
	damaged[len(damaged)-1]++
	for name, c := range map[string]struct {
		set  []byte
		want string // empty: an error
	}{
		"v0 with a gap":          {legacySet(0, 5, 8), "e2 5@-1 8@-1"},
		"v0 absolute offsets":    {wrapLegacy(t, 0, Gzip, 8, legacySet(0, 5, 8)), "e2 5@-1 8@-1"},
		"v0 lz4":                 {wrapLegacy(t, 0, LZ4, 5, legacySet(0, 5)), "e2 5@-1"},
		"v1 relative offsets":    {wrapLegacy(t, 1, Snappy, 9, legacySet(1, 1, 4)), "e2 6@1001 9@1004"},
		"v1 append time":         {wrapLegacy(t, 1, LZ4|attrAppendTime, 6, legacySet(1, 0, 1)), "e2 5@1006 6@1006"},
		"different append times": {slices.Concat(encodeLegacy(1, attrAppendTime, 5, nil), encodeLegacy(1, attrAppendTime, 6, nil)), "e2 5@1005 e2 6@1006"},
		"starts inside a set":    {wrapLegacy(t, 1, Gzip, 5, legacySet(1, 0, 1, 2)), "e2 5@1002"},
		"mixed formats":          {slices.Concat(legacySet(1, 5), modern, legacySet(0, 7)), "e2 5@1005 e3 6@9 e3 7@-1"},
		"truncated last message": {legacySet(1, 5, 6)[:60], "e2 5@1005"},
		"truncated only message": {legacySet(1, 5)[:20], ""},
		"bad CRC":                {damaged, ""},
		"offsets out of order":   {legacySet(1, 6, 5), ""},
		"empty compressed set":   {wrapLegacy(t, 1, Gzip, 5, nil), ""},
	} {
		out, _, err := UpConvert(c.set, 5, 2)
		if got := summarizeBatches(t, out); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func FuzzUpConvert(f *testing.F) {
	f.Add(legacySet(0, 1, 2), int8(0))
	f.Add(wrapLegacy(f, 1, Gzip, 9, legacySet(1, 0, 3)), int8(LZ4))
	f.Fuzz(func(t *testing.T, p []byte, attributes int8) {
		// The wrappers have a valid CRC, so that the input reaches the code behind that check.
		for _, set := range [][]byte{p, encodeLegacy(0, attributes, 7, p), wrapLegacy(t, 1, Snappy, 7, p)} {
			out, _, err := UpConvert(set, 0, 0)
			if err != nil {
				continue
			}
			if again, converted, err := UpConvert(out, 0, 0); converted || err != nil || !bytes.Equal(again, out) {
				t.Fatalf("old messages remain after the conversion: %v", err)
			}
		}
	})
}
