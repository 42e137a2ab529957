package admin

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

// dieAfterTwoRequests responds to ApiVersions, reads one more request, and then resets the connection and stops listening.
func dieAfterTwoRequests(l net.Listener) {
	conn, err := l.Accept()
	if _ = l.Close(); err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.(*net.TCPConn).SetLinger(0)
	read := func() []byte {
		var size uint32
		_ = binary.Read(conn, binary.BigEndian, &size)
		request := make([]byte, max(size, 8))
		_, _ = io.ReadFull(conn, request)
		return request
	}
	header := read()
	versions := kmsg.ApiVersionsResponse{Version: int16(binary.BigEndian.Uint16(header[2:]))}
	for _, api := range messages.APIs() {
		versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: api.Key, MaxVersion: api.Max})
	}
	body := versions.AppendTo(header[4:8:8])
	_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	read()
}

func TestRequestWithoutAResponseMayHaveTakenEffect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go dieAfterTwoRequests(l)
	cl, err := New([]string{l.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for _, want := range []string{"a change may have taken effect", "no broker is reachable"} {
		if err := cl.DeleteMirror(t.Context(), "dr"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
