package connection

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

// A Metadata request of empty names takes about a hundred times its size once it is decoded.
func TestRequestsAreChargedWhatTheyGrowTo(t *testing.T) {
	const large = 1 << 20
	s := testServer()
	var refunds []func()
	// On a closed connection a charge fails where it would have to wait.
	closed := func() *Conn {
		socket, _ := net.Pipe()
		c := newConn(s, socket, &Listener{})
		c.close()
		return c
	}
	admits := func(c *Conn, key int16, frame []byte) bool {
		r := &Request{Key: key, Size: len(frame)}
		refunds = append(refunds, func() { c.refund(r) })
		return c.chargeBeforeRead(r) && c.chargeAfterRead(r, frame)
	}
	produce := func(topics int) []byte {
		req := &kmsg.ProduceRequest{Version: 3, Topics: slices.Repeat([]kmsg.ProduceRequestTopic{{Topic: strings.Repeat("t", 200)}}, topics)}
		return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:]
	}
	first, frame := closed(), make([]byte, large)
	if !admits(first, messages.KeyDescribeConfigs, frame) || !admits(closed(), messages.KeyMetadata, frame) {
		t.Fatal("the first two large requests wait")
	}
	if admits(first, messages.KeyFetch, frame) {
		t.Error("a request exceeded its connection's budget")
	}
	if admits(closed(), messages.KeyMetadata, frame) || admits(closed(), messages.KeyProduce, produce(4000)) {
		t.Error("a request exceeded the process's budget")
	}
	for key, frame := range map[int16][]byte{messages.KeyFetch: frame, messages.KeyJoinGroup: frame, messages.KeyMetadata: frame[:smallRequest], messages.KeyProduce: produce(300)} {
		if !admits(closed(), key, frame) {
			t.Errorf("API key %d with %d bytes waits", key, len(frame))
		}
	}
	for _, refund := range refunds {
		refund()
	}
	if held := s.Memory.Held() + s.Memory.decoded.Held() + first.memory.Held(); held != 0 {
		t.Errorf("%d bytes are still charged", held)
	}
}
