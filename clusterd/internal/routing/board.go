package routing

import (
	"maps"
	"slices"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/protocol/admin"
)

// refusalMemory is the pause after which refused writes to a topic are forgotten.
const refusalMemory = 30 * time.Second

// Board collects what status shows about the clients of one process. The zero value is ready for concurrent use.
type Board struct {
	mu       sync.Mutex
	ports    map[core.ReplicaID]admin.ServicePort
	refusals map[core.TopicID]refusals
	closed   string // see KeepClosed
	// Delays, if set before any port runs, keeps the ports from opening until a restore is ruled out (V21).
	Delays func(*image.Image) bool
}

// Report is a copy of a Board. It travels between nodes.
type Report struct {
	Ports    []admin.ServicePort
	Refusals map[core.TopicID]Refusals
}

// Refusals are the recent produce requests that a topic refused because it is read-only.
type Refusals struct {
	Requests       int
	ClientID, Host string // of the newest
}

type refusals struct {
	Refusals
	newest int64 // mono ns
}

func (r refusals) expired(now core.Now) bool { return time.Duration(now.Mono-r.newest) > refusalMemory }

// NoteRefusal counts a refused partition of a produce request that arrived at now. A nil Board counts nothing.
func (b *Board) NoteRefusal(topic core.TopicID, clientID, host string, now core.Now) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusals == nil {
		b.refusals = map[core.TopicID]refusals{}
	}
	r := b.refusals[topic]
	if r.expired(now) {
		r.Requests = 0
	}
	if r.newest != now.Mono { // the partitions of one request count once
		r.Requests++
	}
	r.ClientID, r.Host, r.newest = clientID, host, now.Mono
	b.refusals[topic] = r
}

// Report lists the ports by broker, and the refusals that have not expired.
func (b *Board) Report(now core.Now) Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.refusals, func(_ core.TopicID, r refusals) bool { return r.expired(now) })
	report := Report{Refusals: map[core.TopicID]Refusals{}}
	for id, r := range b.refusals {
		report.Refusals[id] = r.Refusals
	}
	for _, id := range slices.Sorted(maps.Keys(b.ports)) {
		report.Ports = append(report.Ports, b.ports[id])
	}
	return report
}

// Add merges the report of another node.
func (r *Report) Add(other Report) {
	r.Ports = append(r.Ports, other.Ports...)
	for id, refused := range other.Refusals {
		refused.Requests += r.Refusals[id].Requests
		r.Refusals[id] = refused
	}
}

func (b *Board) setPort(state admin.ServicePort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ports == nil {
		b.ports = map[core.ReplicaID]admin.ServicePort{}
	}
	b.ports[core.ReplicaID(state.Broker)] = state
}

func (b *Board) removePort(id core.ReplicaID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.ports, id)
}

// KeepClosed closes the ports of this process whatever its image says, until it is called without a reason. An image
// goes stale when the process has no controller, or the controller cannot write (V32).
func (b *Board) KeepClosed(reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = reason
}

// overrule applies KeepClosed and Delays to a verdict.
func (b *Board) overrule(v verdict, img *image.Image) verdict {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed != "" && v.action != closePort {
		return verdict{action: closePort, reason: b.closed}
	}
	if v.action == openPort && b.Delays != nil && b.Delays(img) && closedUntilCleared {
		return verdict{action: keepPort, reason: "this site may have been restored from a backup, and the other may take the writes; its status says more"}
	}
	return v
}

// HasWritableTopic reports whether the site takes the writes of a topic of the mirror. A stopped topic counts once the other
// site has mirrored it, because it then opens the service listener.
func HasWritableTopic(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	t := sortTopics(mirror, img, ledger)
	return t.writable != "" || t.followed != ""
}
