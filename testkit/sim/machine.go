package sim

import (
	"slices"

	"lockstep/actors/core"
)

// machine has a clock and runs one process at a time: a whole single-process site, or one node of a multi-node site.
type machine struct {
	site  *site
	name  string
	node  core.ReplicaID // 0 in a single-process site
	disks []*disk
	proc  *process
	lives int

	offset int64 // of the wall clock, in ms
	origin int64 // of the monotonic clock, in ns
	drift  int64 // of both, in parts per million

	holes    map[*machine]int64 // until when nothing that it sends reaches another machine
	etcdHole [2]int64           // until when its requests (0) or their responses (1) are held up

	beforeBoot, beforeEtcdWrite func() // each runs once; optional
}

func runOnce(hook *func()) {
	if f := *hook; f != nil {
		*hook = nil
		f()
	}
}

func (s *site) addMachine(name string, node core.ReplicaID, disks ...*disk) *machine {
	m := &machine{site: s, name: name, node: node, disks: disks, holes: map[*machine]int64{}}
	s.machines = append(s.machines, m)
	return m
}

func (w *world) machineNamed(name string) *machine {
	for _, s := range w.sites {
		if i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == name }); i >= 0 {
			return s.machines[i]
		}
	}
	return nil
}

// alive is the running process, or nil.
func (m *machine) alive() *process {
	if m.proc == nil || m.proc.dead {
		return nil
	}
	return m.proc
}

func (m *machine) boot() {
	s := m.site
	if s.gone || m.alive() != nil {
		return
	}
	runOnce(&m.beforeBoot)
	m.lives++
	p := newProcess(m)
	if m.proc = p; s.proc == nil || !s.multiNode() {
		s.proc = p
	}
	p.Go(func() {
		if err := p.start(); err != nil {
			s.world.found("I65", "%s does not start: %v", m.name, err)
		}
		for _, d := range m.disks {
			d.startedWith = d.replacements
		}
	})
}

// kill ends the process. A prefix of the writes in flight reaches the disks.
func (m *machine) kill() {
	w, p := m.site.world, m.alive()
	if p == nil {
		return
	}
	p.checkReplays()
	p.dead = true
	w.say("%s: the process dies", m.name)
	w.net.processDied(p)
	for _, d := range m.disks {
		d.crash()
	}
	if m.site.multiNode() {
		p.broker(m.node).running = false
		m.site.stall(w.options.NodeLease)
	}
	w.oracle.checkSite(m.site, "a crash")
}

func (m *machine) pause(d int64) {
	if p := m.alive(); p != nil {
		p.pausedUntil = max(p.pausedUntil, m.site.stall(d))
	}
}

// wall is the machine's clock in Unix ms.
func (m *machine) wall() int64 { return epoch + m.stretch(m.site.world.now)/ms + m.offset }

// stretch converts true time to the machine's.
func (m *machine) stretch(d int64) int64 { return d + d/1000*m.drift/1000 }

// reaches reports whether packets get through. Clients have no machine and reach every node.
func (m *machine) reaches(to *machine) bool { return m == nil || m.holes[to] <= m.site.world.now }

func (m *machine) peers() []*machine {
	return slices.DeleteFunc(slices.Clone(m.site.machines), func(other *machine) bool { return other == m })
}

// mute holds up what the machine sends to another.
func (m *machine) mute(to *machine, d int64) { m.holes[to] = max(m.holes[to], m.site.stall(d)) }

func (m *machine) cutFrom(others []*machine, d int64) {
	for _, other := range others {
		m.site.world.say("%s is cut off from %s for %d ms", m.name, other.name, d/ms)
		m.mute(other, d)
		other.mute(m, d)
	}
}

func (m *machine) cutFromEtcd(d int64) {
	m.site.world.say("%s is cut off from etcd for %d ms", m.name, d/ms)
	m.etcdHole = [2]int64{m.site.stall(d), m.site.stall(d)}
}

// isolate cuts a node off from its own site. Clients and other sites still reach it.
func (m *machine) isolate(d int64) {
	m.cutFrom(m.peers(), d)
	m.cutFromEtcd(d)
}

// reconnect ends every partition of the site.
func (s *site) reconnect() {
	for _, m := range s.machines {
		clear(m.holes)
		m.etcdHole = [2]int64{}
	}
}
