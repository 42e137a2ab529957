package process

import (
	"net"
	"time"
)

// portLease outlasts most tests, and is short enough that a long run does not exhaust the range.
const portLease = 2 * time.Minute

// leasePorts keeps FreePorts, in any process, from handing out ports whose server has not started yet or is being
// restarted. The lease is a UDP socket with the same number, which leaves the TCP port free and ends with the process.
func leasePorts(first, count int) bool {
	var held []*net.UDPConn
	release := func() {
		for _, socket := range held {
			_ = socket.Close() // nothing was sent
		}
	}
	for port := first; port < first+count; port++ {
		socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			release()
			return false
		}
		held = append(held, socket)
	}
	time.AfterFunc(portLease, release)
	return true
}
