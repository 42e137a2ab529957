package connection

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol"
	"lockstep/protocol/messages"
	"lockstep/protocol/wire"
)

// gatherMin is the mean size of a fetch response's record sets from which they are written without a copy.
const gatherMin = 64 << 10

// placeholder marks the place of a record set in an encoded response. It is random, so that no name contains it.
var placeholder = []byte(rand.Text())

// largeRecords returns the record sets of a fetch response in wire order, or nil if copying them costs little.
func largeRecords(response kmsg.Response) (sets []*[]byte) {
	fetch, ok := response.(*messages.FetchResponse)
	if !ok {
		return nil
	}
	total := 0
	for _, topic := range fetch.Responses {
		for i := range topic.Partitions {
			if set := &topic.Partitions[i].Records; len(*set) > 0 {
				sets, total = append(sets, set), total+len(*set)
			}
		}
	}
	if total < gatherMin*len(sets) {
		return nil
	}
	return sets
}

// gather returns the bytes of protocol.AppendResponse in pieces that refer to the given record sets of the response.
func gather(correlation int32, response kmsg.Response, sets []*[]byte) (pieces net.Buffers) {
	records := make([][]byte, len(sets))
	for i, set := range sets {
		records[i], *set = *set, placeholder
	}
	rest := protocol.AppendResponse(nil, correlation, response)
	mark := wire.AppendBytes(nil, placeholder, response.IsFlexible())
	size := -4 // the length prefix does not count itself
	for i, set := range sets {
		*set = records[i]
		var head []byte
		head, rest, _ = bytes.Cut(rest, mark)
		head = wire.AppendArrayLen(head, len(*set), response.IsFlexible()) // overwrites the mark, which is longer
		pieces, size = append(pieces, head, *set), size+len(head)+len(*set)
	}
	binary.BigEndian.PutUint32(pieces[0], uint32(size+len(rest)))
	return append(pieces, rest)
}

// gathers reports whether the socket takes many pieces in one call. TLS would make a record and a call of each.
func (w *writer) gathers() bool {
	_, encrypted := w.socket.(*tls.Conn)
	return !encrypted
}

// writePieces is flush for a gathered response. The deadline is renewed for a client that takes writeChunk bytes in time.
func (w *writer) writePieces(pieces net.Buffers) bool {
	for {
		_ = w.socket.SetWriteDeadline(w.env.Now().Add(w.server.Limits.Stall))
		n, err := pieces.WriteTo(w.socket)
		if n < writeChunk || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err == nil
		}
	}
}
