package datacenter

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"lockstep/clusterd/process"
)

// Distance is two places joined by a link that delays and drops IP packets, so that the kernel's TCP has to recover
// them. This process carries the packets between two TUN devices, because not every kernel has netem. The places have no
// other route, and nothing touches the machine's own network.
type Distance struct {
	Near, Far Place

	namespaces       map[string]*os.File // by host
	shape            atomic.Pointer[linkShape]
	carried, dropped atomic.Int64
}

type linkShape struct {
	delay time.Duration
	loss  float64
}

const (
	tunName = "wan"
	tunMTU  = 1500
	// maxPacketsUnderWay bounds each direction of the link, and again the device's queue before it.
	maxPacketsUnderWay = 1 << 14
)

// NewDistance returns two places without delay or loss, which last until the end of the test. It fails where it may not
// create network namespaces.
func NewDistance(t T) (*Distance, error) {
	d := &Distance{namespaces: map[string]*os.File{}}
	d.Shape(0, 0)
	var devices [2]*os.File
	for i, p := range []*Place{&d.Near, &d.Far} {
		namespace, device, err := newNamespace()
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _, _ = device.Close(), namespace.Close() })
		p.Host = fmt.Sprint("192.0.2.", i+1)
		p.Under = []string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), namespace.Fd())}
		d.namespaces[p.Host], devices[i] = namespace, device
		// The route names Linux's default congestion control, so that results do not depend on the machine's choice.
		script := fmt.Sprintf("ip link set lo up; ip address add %[1]s/32 dev %[2]s; ip link set %[2]s mtu %[3]d txqueuelen %[4]d up; "+
			"ip route add 192.0.2.0/24 dev %[2]s congctl cubic", p.Host, tunName, tunMTU, maxPacketsUnderWay)
		if output, err := exec.Command(p.Under[0], p.Under[1], "sh", "-ec", script).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("configure a network namespace with nsenter and ip: %w: %s", err, strings.TrimSpace(string(output)))
		}
	}
	go d.carry(devices[0], devices[1])
	go d.carry(devices[1], devices[0])
	return d, nil
}

// Shape sets the round-trip time, and the probability with which each packet is lost in either direction.
func (d *Distance) Shape(rtt time.Duration, loss float64) { d.shape.Store(&linkShape{rtt / 2, loss}) }

// Packets counts both directions.
func (d *Distance) Packets() (carried, dropped int64) { return d.carried.Load(), d.dropped.Load() }

// carry forwards one direction, in order, until the devices are closed.
func (d *Distance) carry(from, to *os.File) {
	type packet struct {
		bytes []byte
		due   time.Time
	}
	underWay := make(chan packet, maxPacketsUnderWay)
	defer close(underWay)
	go func() {
		for p := range underWay {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.bytes) // a refused packet is a lost one
		}
	}()
	buf := make([]byte, tunMTU)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		shape := d.shape.Load()
		if rand.Float64() < shape.loss {
			d.dropped.Add(1)
			continue
		}
		d.carried.Add(1)
		underWay <- packet{slices.Clone(buf[:n]), time.Now().Add(shape.delay)}
	}
}

// Dial connects from within the place that has the address, so the harness's clients do not cross the link.
func (d *Distance) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	host, _, _ := net.SplitHostPort(address)
	namespace := d.namespaces[host]
	if namespace == nil {
		return nil, fmt.Errorf("dial %s: the places are %s and %s", address, d.Near.Host, d.Far.Host)
	}
	err = within(namespace, func() (err error) {
		conn, err = dialer.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Start is the package's Start at one of the two places.
func (d *Distance) Start(t T, at Place, s process.Spec) *Datacenter {
	t.Helper()
	s.Host, s.Under = at.Host, at.Under
	return (&Datacenter{distance: d}).start(t, s)
}
