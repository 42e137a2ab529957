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

	volumes      []*disk // one per broker, ids 1..N
	proc         *process
	lives        int   // processes so far
	gone         bool  // lost for good, disks and all
	offset       int64 // ms of its wall clock
	drift        int64 // parts per million of both its clocks
	quarantined  []batch.Batch
	stalledUntil int64 // until then a fault may make the process late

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
	return s
}

// boot starts a process on the site's disks.
func (s *site) boot() {
	if s.gone || s.proc != nil && !s.proc.dead {
		return
	}
	s.lives++
	s.proc = newProcess(s)
	s.proc.Go(func() {
		if err := s.proc.start(); err != nil {
			s.world.found("I65", "%s does not start: %v", s.id, err)
		}
	})
}

// alive is the running process, nil if there is none.
func (s *site) alive() *process {
	if s.proc == nil || s.proc.dead {
		return nil
	}
	return s.proc
}

// serving is the running process once its listeners are open.
func (s *site) serving() *process {
	if p := s.alive(); p != nil && p.ready {
		return p
	}
	return nil
}

// kill ends the process and with it every broker of the site: they share it (default!). Memory is gone, and
// of what was being written a prefix is on disk.
func (s *site) kill() {
	p := s.alive()
	if p == nil {
		return
	}
	for _, audit := range p.audits {
		audit()
	}
	p.dead = true
	s.world.say("%s: the process dies", s.id)
	s.world.net.processDied(p)
	for _, d := range s.volumes {
		d.crash()
	}
	s.world.oracle.checkSite(s, "a crash")
}

// lose is the end of a datacenter: nothing of it answers ever again.
func (s *site) lose() {
	if p := s.alive(); p != nil {
		p.dead = true
	}
	s.gone = true
	s.world.say("%s is lost for good", s.id)
	s.world.oracle.siteLost(s)
}

// wall is the site's clock, Unix ms.
func (s *site) wall() int64 { return epoch + s.stretch(s.world.now)/ms + s.offset }

// stretch turns true time into what the site's clock counts.
func (s *site) stretch(d int64) int64 { return d + d/1000*s.drift/1000 }

// stall excuses the site from deadlines while a fault lasts, and returns when the fault ends.
func (s *site) stall(d int64) int64 {
	s.stalledUntil = max(s.stalledUntil, s.world.now+d+sec)
	return s.world.now + d
}

// slowDisk also allows for the last slow sync, which can take ten seconds.
func (s *site) slowDisk(d *disk, duration int64) { d.slow = s.stall(duration+10*sec) - 10*sec }

// address is where a broker listens on the simulated network.
func (s *site) address(broker core.ReplicaID) string {
	return fmt.Sprintf("127.0.9.%d:%d", s.index+1, broker)
}

// mirrorConfig configures a mirror that copies from this site.
func (s *site) mirrorConfig() map[string]string {
	var servers []string
	for i := range s.volumes {
		servers = append(servers, s.address(core.ReplicaID(i+1)))
	}
	o := s.world.options
	config := map[string]string{"bootstrap.servers": strings.Join(servers, ","), "lockstep.fetch.window": itoa(o.FetchWindow),
		"socket.connection.setup.timeout.ms": itoa(o.DialTimeout / ms)}
	if o.Story != "" {
		// Stories expect unbroken protection, but one refused fetch followed by a long outage demotes a topic (C5).
		config["mirror.sync.topic.demote.timeout.ms"] = "600000"
	}
	return config
}
