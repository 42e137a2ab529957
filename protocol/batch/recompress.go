package batch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"lockstep/protocol/perr"
)

// Compression is a codec with the value of Kafka's compression.CODEC.level; level 0 is the codec's default.
type Compression struct {
	Codec Codec
	Level int
}

// Recompress returns a batch that Produced has accepted in another codec. Only the codec, length and CRC of the header
// change. As in Kafka, a batch that already has the codec is left alone, and the size limits apply again to the result.
func (b Batch) Recompress(to Compression, r Rules) (Batch, *Invalid) {
	records, limit := b.Bytes[HeaderLen:], cmp.Or(r.MaxDecompressed, MaxDecompressed)
	// Compressing more than the limit would store a batch that the log cleaner refuses to decompress.
	if b.Codec() == to.Codec || b.Codec() == None && int64(len(records)) > limit {
		return b, nil
	}
	decoders <- struct{}{} // also bounds the encoders, which hold as much memory
	defer func() { <-decoders }()
	if b.Codec() != None {
		src, release, err := open(b.Codec(), records, limit)
		if err == nil {
			records, err = io.ReadAll(src)
			release()
		}
		if err != nil {
			return b, notDecompressed(b, err)
		}
	}
	body, err := to.encode(records)
	if err != nil {
		return b, invalid(perr.UnknownServerError, "cannot compress the record batch with %s: %v", to.Codec, err)
	}
	out := b
	out.Bytes = append(b.Bytes[:HeaderLen:HeaderLen], body...)
	out.Attributes = b.Attributes&^codecMask | int16(to.Codec)
	binary.BigEndian.PutUint32(out.Bytes[posLength:], uint32(len(out.Bytes)-lengthBias))
	out.seal()
	if bad := out.fits(r); bad != nil {
		bad.Text += " after conversion to the topic's compression.type"
		return b, bad
	}
	return header(out.Bytes), nil
}

type encoder interface {
	io.WriteCloser
	Reset(io.Writer)
}

// encoders maps each Compression in use to a *sync.Pool of its encoders.
var encoders sync.Map

func (c Compression) encode(records []byte) ([]byte, error) {
	if c.Codec == None {
		return records, nil
	}
	if c.Codec == Snappy {
		return snappy.Encode(nil, records), nil
	}
	entry, _ := encoders.LoadOrStore(c, new(sync.Pool))
	pool := entry.(*sync.Pool)
	w, pooled := pool.Get().(encoder)
	if !pooled {
		var err error
		if w, err = c.newEncoder(); err != nil {
			return nil, err
		}
	}
	var out bytes.Buffer
	w.Reset(&out)
	_, err := w.Write(records)
	if err = errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	pool.Put(w)
	return out.Bytes(), nil
}

func (c Compression) newEncoder() (encoder, error) {
	switch c.Codec {
	case Gzip:
		return gzip.NewWriterLevel(nil, cmp.Or(c.Level, gzip.DefaultCompression))
	case LZ4:
		// Kafka's levels are 1 to 17, and its default, 9, selects the fast compressor. The library has nine levels.
		level := lz4.Fast
		if c.Level > 0 && c.Level != 9 {
			level = lz4.Level1 << ((c.Level - 1) / 2)
		}
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.CompressionLevelOption(level))
	case Zstd:
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(cmp.Or(c.Level, 3))),
			zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	case None, Snappy:
	}
	return nil, fmt.Errorf("compression codec %d has no stream encoder", int8(c.Codec))
}
