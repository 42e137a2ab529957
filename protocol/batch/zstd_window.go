package batch

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// maxZstdWindow is the window of level 22. It is also the most that libzstd decodes by default, so consumers could not
// read a frame with a larger one.
const maxZstdWindow = 128 << 20

// hasLargeWindow reports whether a frame declares more than the stream decoders allow. A streaming compressor does not
// know the size of its input, so at levels 21 and 22 it declares 64 or 128 MiB for the smallest batch.
func hasLargeWindow(frame []byte) bool {
	var h zstd.Header
	return h.Decode(frame) == nil && (h.WindowSize > zstdWindow || h.SingleSegment && h.FrameContentSize > zstdWindow)
}

var largeWindowDecoder = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow), zstd.WithDecoderMaxMemory(maxZstdWindow))
})

// decodeLargeWindow decodes in one piece, so memory follows the content instead of the declared window. One frame is
// decoded at a time.
func decodeLargeWindow(frame []byte, limit int64) ([]byte, error) {
	decoder, err := largeWindowDecoder()
	if err != nil {
		return nil, err
	}
	records, err := decoder.DecodeAll(frame, nil)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || int64(len(records)) > limit {
		return nil, errTooLarge
	}
	return records, err
}
