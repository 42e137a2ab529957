package datacenter

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"lockstep/clusterd/process"
	"lockstep/testkit/wire"
)

// Road is how others reach a datacenter: what it tells clients and mirrors are the wires' addresses. The harness's own
// clients go past them.
type Road struct {
	Kafka []*wire.Wire // by broker
	NATS  *wire.Wire   // the first of Buses
	Buses []*wire.Wire // to the NATS listener of each process
	told  []string     // the advertised Kafka addresses
}

// Bootstrap is bootstrap.servers for whoever comes over the road.
func (r Road) Bootstrap() string { return strings.Join(r.told, ",") }

// All are the wires of a road.
func (r Road) All() []*wire.Wire { return slices.Concat(r.Buses, r.Kafka) }

// Each does something to every wire.
func (r Road) Each(do func(*wire.Wire)) {
	for _, w := range r.All() {
		do(w)
	}
}

// Heal ends every fault.
func (r Road) Heal(t T) {
	t.Helper()
	for _, w := range r.All() {
		Must(t, w.Heal())
	}
}

// Filters see what passes on a road; nil passes everything.
type Filters struct{ Kafka, NATS wire.Filter }

// StartBehind is Start of a cluster that is reached over wires.
func StartBehind(t T, s process.Spec, f Filters) (*Datacenter, Road) {
	t.Helper()
	d, lanes := StartForked(t, s, f)
	return d, lanes[0].Road
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

var dialer = net.Dialer{Timeout: 3 * time.Second}

// Dial connects a client of the harness, past the wires of a road.
func (d *Datacenter) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if d.distance != nil {
		return d.distance.Dial(ctx, network, address)
	}
	return dialer.DialContext(ctx, network, d.real(address))
}

// Ports finds n free ones in a row and returns the first.
func Ports(t T, n int) int {
	t.Helper()
	base, err := process.FreePorts(n)
	Must(t, err)
	return base
}
