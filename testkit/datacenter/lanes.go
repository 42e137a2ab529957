package datacenter

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"lockstep/clusterd/process"
	"lockstep/testkit/wire"
)

// Lane is the road of one caller to a datacenter that several others reach: what it suffers, they do not.
type Lane struct {
	Road
	filters Filters
	caller  atomic.Pointer[Datacenter]
}

// Take makes the lane that of a site: the connections of its processes, also after a restart, go over it.
func (l *Lane) Take(caller *Datacenter) { l.caller.Store(caller) }

func (l *Lane) carries(c net.Conn) bool {
	caller := l.caller.Load()
	return caller != nil && slices.ContainsFunc(caller.Processes(), func(p *Datacenter) bool { return opened(int(p.pid.Load()), c) })
}

func newLanes(filters []Filters) (lanes []*Lane) {
	for _, f := range filters {
		lanes = append(lanes, &Lane{filters: f})
	}
	return lanes
}

// StartForked is StartBehind with a lane for each of the callers to come.
func StartForked(t T, s process.Spec, filters ...Filters) (*Datacenter, []*Lane) {
	t.Helper()
	s.Brokers = cmp.Or(s.Brokers, 3)
	base := Ports(t, s.Brokers+2)
	s.KafkaPort, s.NATSPort, s.HTTPPort = base, base+s.Brokers, base+s.Brokers+1
	lanes, past := newLanes(filters), map[string]string{}
	s.Args = append(intercept(t, s, s.Brokers, lanes, past), s.Args...)
	return (&Datacenter{past: past, Lanes: lanes}).start(t, s), lanes
}

// intercept puts the Kafka and NATS listeners of one process behind a wire of each lane, and returns the flags that
// advertise them. It adds the real address of each advertised one to past.
func intercept(t T, s process.Spec, brokers int, lanes []*Lane, past map[string]string) (flags []string) {
	base := Ports(t, brokers+1)
	for i := range brokers {
		advertised, real := loopback(base+i), loopback(s.KafkaPort+i)
		past[advertised] = real
		for n, w := range fanOut(t, advertised, real, lanes, func(f Filters) wire.Filter { return f.Kafka }) {
			lanes[n].Kafka, lanes[n].told = append(lanes[n].Kafka, w), append(lanes[n].told, advertised)
		}
	}
	advertised, real := loopback(base+brokers), loopback(s.NATSPort)
	past[advertised] = real
	for n, w := range fanOut(t, advertised, real, lanes, func(f Filters) wire.Filter { return f.NATS }) {
		lanes[n].Buses = append(lanes[n].Buses, w)
		lanes[n].NATS = lanes[n].Buses[0]
	}
	flags = []string{"--advertise", loopback(base)}
	if s.NATSURL == "" {
		flags = append(flags, "--nats-advertise", "nats://"+advertised)
	}
	return flags
}

// fanOut returns a wire for each lane. All callers dial one address, so with several lanes a fork sorts them by process.
func fanOut(t T, advertised, real string, lanes []*Lane, filter func(Filters) wire.Filter) (wires []*wire.Wire) {
	if len(lanes) == 1 {
		return []*wire.Wire{openWire(t, advertised, real, filter(lanes[0].filters))}
	}
	for _, l := range lanes {
		wires = append(wires, openWire(t, loopback(Ports(t, 1)), real, filter(l.filters)))
	}
	fork, err := wire.NewFork(advertised, func(c net.Conn) (string, bool) {
		if n := slices.IndexFunc(lanes, func(l *Lane) bool { return l.carries(c) }); n >= 0 {
			return wires[n].Address(), true
		}
		return real, opened(os.Getpid(), c)
	})
	Must(t, err)
	t.Cleanup(fork.End)
	return wires
}

func openWire(t T, at, to string, filter wire.Filter) *wire.Wire {
	w, err := wire.Listen(at, to, filter)
	Must(t, err)
	t.Cleanup(w.End)
	return w
}

// opened reports whether the other end of a TCP connection is one of a process.
func opened(pid int, c net.Conn) bool {
	socket := inode(c.RemoteAddr(), c.LocalAddr())
	if socket == "" {
		return false
	}
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return false
	}
	for _, link := range links {
		if to, err := os.Readlink(link); err == nil && to == "socket:["+socket+"]" {
			return true
		}
	}
	return false
}

// inode is that of the socket with these IPv4 addresses, "" when there is none. Its own address alone is not enough:
// several sockets may have it, each with another far end.
func inode(own, far net.Addr) string {
	from, to := tableAddress(own), tableAddress(far)
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil || from == "" || to == "" {
		return ""
	}
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 9 && f[1] == from && f[2] == to {
			return f[9]
		}
	}
	return ""
}

// tableAddress is an IPv4 address as the kernel's table of sockets has it, "" for any other.
func tableAddress(at net.Addr) string {
	tcp, ok := at.(*net.TCPAddr)
	if !ok || tcp.IP.To4() == nil {
		return ""
	}
	ip := tcp.IP.To4()
	return fmt.Sprintf("%02X%02X%02X%02X:%04X", ip[3], ip[2], ip[1], ip[0], tcp.Port)
}
