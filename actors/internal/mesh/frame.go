package mesh

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"lockstep/actors/internal/codec"
)

type kind uint8

const (
	kindHello kind = iota + 1
	kindPing
	kindMessage
	kindRequest
	kindResponse
	kindError       // the body is the text of the handler's error
	kindUnsupported // the body says why the request was not handled
)

const (
	headerBytes   = 26
	maxFrameBytes = 1 << 30
)

// frame is the unit of a connection. Its big-endian layout is
//
//	kind u8, name length u8, body length u32, payload length u32, id u64, timeout in ns i64, name, body, payload
//
// The body is CBOR, except in pushes and reports.
// The payload holds record batches, which bypass the codec so that they are not copied.
type frame struct {
	kind    kind
	id      uint64 // pairs a response with its request
	timeout time.Duration
	name    string
	body    []byte
	payload []byte

	lazy bool // the sender may wait up to lazyDelay for another frame
}

// header returns what precedes the body.
func (f frame) header(payloadBytes int) []byte {
	b := append(make([]byte, 0, headerBytes+len(f.name)), byte(f.kind), byte(len(f.name)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.body)))
	b = binary.BigEndian.AppendUint32(b, uint32(payloadBytes))
	b = binary.BigEndian.AppendUint64(b, f.id)
	b = binary.BigEndian.AppendUint64(b, uint64(f.timeout))
	return append(b, f.name...)
}

// readFrame reads a frame whose body and payload have at most limit bytes. The caller owns both.
func readFrame(r io.Reader, limit int64) (frame, error) {
	var h [headerBytes]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return frame{}, err
	}
	f := frame{kind: kind(h[0]), id: binary.BigEndian.Uint64(h[10:]), timeout: time.Duration(binary.BigEndian.Uint64(h[18:]))}
	name, body, payload := int64(h[1]), int64(binary.BigEndian.Uint32(h[2:])), int64(binary.BigEndian.Uint32(h[6:]))
	if h[0] == 22 && h[1] == 3 { // a TLS handshake record
		return frame{}, errors.New("the other end uses TLS and this node does not")
	}
	if f.kind < kindHello || f.kind > kindUnsupported {
		return frame{}, fmt.Errorf("unknown frame type %d", f.kind)
	}
	if body+payload > limit {
		return frame{}, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", body+payload, limit)
	}
	// The payload has its own buffer because caches keep it, and they count only its length.
	head := make([]byte, name+body)
	if _, err := io.ReadFull(r, head); err != nil {
		return frame{}, err
	}
	f.name, f.body, f.payload = string(head[:name]), head[name:], make([]byte, payload)
	_, err := io.ReadFull(r, f.payload)
	return f, err
}

// encode returns the body of a frame with the given payload.
func encode[T any](value T, payload [][]byte) ([]byte, error) {
	body, err := codec.Encode(value)
	if size := len(body) + totalBytes(payload); size > maxFrameBytes {
		return nil, fmt.Errorf("a message of %d bytes exceeds the limit of %d", size, maxFrameBytes)
	}
	return body, err
}

func totalBytes(buffers [][]byte) (n int) {
	for _, b := range buffers {
		n += len(b)
	}
	return n
}
