package sim

import (
	"fmt"
	"strings"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/protocol/batch"
)

// site is one datacenter: the disks of one cluster and whichever process runs on them. Site 0 is the source.
type site struct {
	world *world
	index int
	id    core.ClusterID

	volumes     []*disk // one per broker, ids 1..N
	machines    []*machine
	proc        *process  // hosts the newest controller, or did
	etcd        *etcd     // nil in a single-process site
	shared      *siteView // likewise
	gone        bool      // lost for good, disks and all
	quarantined []batch.Batch
	// failedQuarantines counts the attempts since the last one that succeeded.
	failedQuarantines int
	stalledUntil      int64 // until then a fault may make the process late

	names map[logKey]journal.Stream // of partition streams
}

type logKey struct {
	broker core.ReplicaID
	id     core.PartitionID
}

// stream is the name of a replica's stream.
func (s *site) stream(broker core.ReplicaID, id core.PartitionID) journal.Stream {
	key := logKey{broker, id}
	name := s.names[key]
	if name == "" {
		name = journal.Stream(fmt.Sprintf("partition/%s/broker-%d", id, broker))
		s.names[key] = name
	}
	return name
}

func newSite(w *world, index, brokers int) *site {
	s := &site{world: w, index: index, id: core.ClusterID(fmt.Sprintf("dc%d", index+1)), names: map[logKey]journal.Stream{}}
	for b := range brokers {
		s.volumes = append(s.volumes, newDisk(w, fmt.Sprintf("%s/%d", s.id, b+1)))
	}
	s.addMachine(string(s.id), 0, s.volumes...)
	return s
}

// boot starts a process on every machine that has none.
func (s *site) boot() {
	for _, m := range s.machines {
		m.boot()
	}
}

// alive is the running process of the controller, nil if there is none.
func (s *site) alive() *process {
	if s.proc == nil || s.proc.dead {
		return nil
	}
	return s.proc
}

// serving is the running process once its listeners are open.
func (s *site) serving() *process {
	if p := s.alive(); p != nil && p.ready && (!s.multiNode() || p.cluster.IsController() && p.hosted == p.term) {
		return p
	}
	return nil
}

func (s *site) kill() {
	for _, m := range s.machines {
		m.kill()
	}
}

func (s *site) checkReplays() {
	for _, m := range s.machines {
		if p := m.alive(); p != nil {
			p.checkReplays()
		}
	}
}

// lose is the end of a datacenter: nothing of it answers ever again.
func (s *site) lose() {
	for _, m := range s.machines {
		m.proc.dead = true
	}
	s.gone = true
	s.world.say("%s is lost for good", s.id)
	s.world.oracle.claims() // the claims as they stand now must hold for good
}

// wall is the site's fastest clock, in Unix ms. Times of different nodes are comparable only up to their skew.
func (s *site) wall() (latest int64) {
	for _, m := range s.machines {
		latest = max(latest, m.wall())
	}
	return latest
}

// stall excuses the site from deadlines while a fault lasts, and returns when the fault ends.
func (s *site) stall(d int64) int64 {
	recovery := sec
	if s.multiNode() {
		recovery += s.world.options.NodeLease
	}
	s.stalledUntil = max(s.stalledUntil, s.world.now+d+recovery)
	return s.world.now + d
}

// slowDisk also allows for the last slow sync, which can take ten seconds.
func (s *site) slowDisk(d *disk, duration int64) { d.slow = s.stall(duration+10*sec) - 10*sec }

func (s *site) ip() string { return fmt.Sprint("127.0.9.", s.index+1) }

// address is where a broker listens on the simulated network.
func (s *site) address(broker core.ReplicaID) string { return fmt.Sprintf("%s:%d", s.ip(), broker) }

func (s *site) bootstrap() string {
	var servers []string
	for i := range s.volumes {
		servers = append(servers, s.address(core.ReplicaID(i+1)))
	}
	return strings.Join(servers, ",")
}

// mirrorConfig configures a mirror that copies from this site.
func (s *site) mirrorConfig() map[string]string {
	o := s.world.options
	return map[string]string{"bootstrap.servers": s.bootstrap(), "lockstep.fetch.window": itoa(o.FetchWindow), "socket.connection.setup.timeout.ms": itoa(o.DialTimeout / ms)}
}
