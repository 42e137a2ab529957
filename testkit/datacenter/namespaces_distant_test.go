package datacenter

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"lockstep/testkit/testenv"
)

func TestDistanceDelaysAndDropsPacketsThatTCPRecovers(t *testing.T) {
	d, err := NewDistance(t)
	if err != nil {
		testenv.Lacks(t, "needs the privilege to create network namespaces: %v", err)
	}
	const rtt = 10 * time.Millisecond
	d.Shape(rtt, 0)
	var listener net.Listener
	Must(t, within(d.namespaces[d.Far.Host], func() (err error) {
		listener, err = net.Listen("tcp", d.Far.Host+":0")
		return err
	}))
	defer func() { _ = listener.Close() }()
	var sender net.Conn
	start := time.Now()
	Must(t, within(d.namespaces[d.Near.Host], func() (err error) {
		sender, err = net.Dial("tcp", listener.Addr().String())
		return err
	}))
	if took := time.Since(start); took < rtt {
		t.Errorf("connecting across the link took %s", took)
	}
	receiver, err := listener.Accept()
	Must(t, err)
	defer func() { _ = receiver.Close() }()

	d.Shape(time.Millisecond, 0.01)
	sent := bytes.Repeat([]byte("0123456789"), 300_000)
	go func() {
		_, _ = sender.Write(sent) // the receiver notices a failure
		_ = sender.Close()
	}()
	received, err := io.ReadAll(receiver)
	if _, dropped := d.Packets(); err != nil || !bytes.Equal(received, sent) || dropped == 0 {
		t.Errorf("received %d of %d bytes with %d packets dropped: %v", len(received), len(sent), dropped, err)
	}
}
