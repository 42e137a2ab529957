package connection

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"lockstep/actors/shell"
)

// AdmissionLimits apply to new connections. Lowering them closes none.
type AdmissionLimits struct {
	Total     int                // max.connections
	PerIP     int                // max.connections.per.ip
	Overrides map[netip.Addr]int // max.connections.per.ip.overrides
	Rate      int                // max.connection.creation.rate, per second; 0 for no limit
}

// admission enforces the limits as Kafka does: a connection above its address's limit is closed, and the other limits
// make it wait.
type admission struct {
	env    shell.Env
	log    *ThrottledLog
	limits func() AdmissionLimits
	freed  chan struct{}

	mu      sync.Mutex
	open    int
	byIP    map[netip.Addr]int
	limiter *rate.Limiter
	refused int64
}

func newAdmission(c Config) *admission {
	return &admission{env: c.Env, log: NewThrottledLog(c.Env, c.Log), limits: c.Admission, byIP: map[netip.Addr]int{}, freed: make(chan struct{}, 1)}
}

// acquire waits until the connection is allowed and counts it. It returns false if it is refused or stop is closed.
func (a *admission) acquire(client net.Conn, stop <-chan struct{}) bool {
	ip := remoteIP(client)
	a.mu.Lock()
	limits := a.limits()
	perIP, overridden := limits.Overrides[ip]
	if !overridden {
		perIP = limits.PerIP
	}
	if a.byIP[ip] >= perIP {
		a.refused++
		a.log.Warn("connection closed: too many connections from this address", "client", ip.String(), "max.connections.per.ip", perIP, "open", a.open, "refused", a.refused)
		a.mu.Unlock()
		return false
	}
	for ; a.open >= limits.Total; limits = a.limits() {
		a.log.Warn("connection limit reached; new connections wait until others close", "max.connections", limits.Total, "open", a.open, "refused", a.refused)
		a.mu.Unlock()
		if a.env.WaitFor(time.Second, stop, a.freed) == 0 { // the timeout picks up a raised limit
			return false
		}
		a.mu.Lock()
	}
	a.open++
	a.byIP[ip]++
	delay := a.delay(limits.Rate, a.env.Now())
	if a.open < limits.Total {
		shell.Signal(a.freed) // signals merge, and another listener may be waiting too
	}
	a.mu.Unlock()
	if delay > 0 && a.env.WaitFor(delay, stop) == 0 {
		a.release(client)
		return false
	}
	return true
}

// delay charges one connection to the creation rate, which allows a burst of one second. mu must be held.
func (a *admission) delay(perSecond int, now time.Time) time.Duration {
	if perSecond <= 0 {
		return 0
	}
	if a.limiter == nil || a.limiter.Burst() != perSecond {
		a.limiter = rate.NewLimiter(rate.Limit(perSecond), perSecond)
	}
	return a.limiter.ReserveN(now, 1).DelayFrom(now)
}

func (a *admission) release(client net.Conn) {
	ip := remoteIP(client)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open--
	if a.byIP[ip]--; a.byIP[ip] == 0 {
		delete(a.byIP, ip)
	}
	shell.Signal(a.freed)
}

// remoteIP is zero for all connections that are not TCP.
func remoteIP(client net.Conn) netip.Addr {
	address, _ := netip.ParseAddrPort(client.RemoteAddr().String())
	return address.Addr().Unmap()
}
