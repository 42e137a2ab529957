package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// usage is CPU time, TCP payload bytes and bytes written to storage.
type usage struct {
	cpu                     time.Duration
	sent, received, written int64
}

func (u usage) plus(v usage) usage {
	return usage{u.cpu + v.cpu, u.sent + v.sent, u.received + v.received, u.written + v.written}
}

// counters are the kernel's totals for one process. Linux counts network bytes only by socket.
type counters struct {
	cpu     time.Duration
	written int64
	sockets map[string]usage // by local and remote address
}

// since leaves out the connections that have closed in between.
func (c counters) since(before counters) usage {
	used := usage{cpu: c.cpu - before.cpu, written: c.written - before.written}
	for addresses, socket := range c.sockets {
		used.sent += socket.sent - before.sockets[addresses].sent
		used.received += socket.received - before.sockets[addresses].received
	}
	return used
}

func (r run) readCounters(pids []int) map[int]counters {
	listing, err := exec.CommandContext(r.job.Context(), "ss", "--tcp", "--info", "--numeric", "--processes", "--oneline").Output()
	r.check("list TCP sockets with ss (install iproute2)", err)
	all := map[int]counters{}
	for _, pid := range pids {
		stat, err := readStat(fmt.Sprint("/proc/", pid))
		r.check("read CPU time", err)
		io, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		r.check("read disk writes", err)
		all[pid] = counters{stat.cpu, numberAfter(string(io), "\nwrite_bytes:"), socketsOf(pid, string(listing))}
	}
	return all
}

func socketsOf(pid int, listing string) map[string]usage {
	sockets := map[string]usage{}
	for line := range strings.Lines(listing) {
		if fields := strings.Fields(line); len(fields) > 4 && numberAfter(line, ",pid=") == int64(pid) {
			sockets[fields[3]+" "+fields[4]] = usage{sent: numberAfter(line, " bytes_acked:"), received: numberAfter(line, " bytes_received:")}
		}
	}
	return sockets
}

func numberAfter(text, label string) (n int64) {
	_, rest, _ := strings.Cut(text, label)
	_, _ = fmt.Sscanf(rest, "%d", &n) // ss omits a counter that is 0
	return n
}
