package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	shipped "lockstep/actors/broker"
	"lockstep/actors/bus"
	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/clusterd/config"
	"lockstep/clusterd/daemon"
	"lockstep/journal"
	"lockstep/journal/quorum"
	"lockstep/testkit/internal/simnats"
)

// process is one life of clusterd, with the handles that faults and oracles need.
type process struct {
	*host
	*siteView
	hosted  *term // the newest that this process began
	daemon  *daemon.Daemon
	cluster *shipped.Cluster
	ready   bool
	readyAt int64
	began   int64

	boxes    []*mailbox
	seams    map[shipped.Link]*seam
	seamList []*seam // in order of first use
	audits   []func()
}

// broker is what the simulator knows of a logical broker.
type broker struct {
	id       core.ReplicaID
	home     *process
	disk     *disk
	replicas map[core.PartitionID]*replica
	running  bool
	lost     error
}

func newProcess(m *machine) *process {
	s := m.site
	p := &process{host: s.world.newHost(fmt.Sprint(m.name, "/", m.lives)), siteView: s.shared, began: s.world.now, seams: map[shipped.Link]*seam{}}
	p.site, p.machine, p.env = s, m, shell.Simulated(p)
	if !s.multiNode() {
		p.siteView = newSiteView(s)
		p.number = int64(m.lives)
	}
	for i, d := range s.volumes {
		if slices.Contains(m.disks, d) {
			p.brokers[i] = &broker{id: core.ReplicaID(i + 1), home: p, disk: d, running: !s.multiNode(), replicas: map[core.PartitionID]*replica{}}
		}
	}
	return p
}

// start runs the daemon's own wiring on the machine's disks.
func (p *process) start() (err error) {
	w, s, m := p.world, p.site, p.machine
	w.say("%s: process %d starts", m.name, m.lives)
	c, h := p.config(), daemon.Hosting{
		Env: p.env, Clock: actorClock{p}, Log: p.logger(), Listen: p.listen, Exit: p.exit, Cluster: s.id,
		Configure: func(o *shipped.Options) {
			if o.Quarantine = s.quarantine; !s.multiNode() {
				o.Intercept = p.intercept
			}
		},
		ConfigureBus: func(o *bus.Options) {
			o.Listen, o.URL, o.Transport = "", simnats.URL(m.name), w.net.nats.Transport(m.name, p.env)
		},
		Client: func(seeds []string) kmsg.Requestor { return newClient(p.host, w.net.listeners[seeds[0]].host.site) },
	}
	if s.multiNode() {
		h.Volumes = []shipped.Volume{{ID: m.node, Store: m.disks[0].open(p.host)}}
		p.hostNode(&c, &h)
	} else if err := p.openQuorum(&h); err != nil {
		return err
	}
	if w.ops != nil {
		c.KafkaListen = append(c.KafkaListen, "LOGIN://"+s.address(loginPorts+max(m.node, 1)))
	}
	if s.paired() {
		p.hostWitness(&c, &h)
	}
	if p.daemon, err = daemon.Host(c, h); err != nil {
		return err
	}
	p.cluster, p.ready, p.readyAt = p.daemon.Cluster(), true, p.world.now
	for _, b := range p.brokers {
		if b.home == p {
			b.running, b.disk.wiped = true, false // the controller has recorded which brokers are LOSSY
		}
	}
	w.say("%s: ready", m.name)
	return nil
}

func (p *process) openQuorum(h *daemon.Hosting) error {
	var members []quorum.Member
	for _, b := range p.brokers {
		v := b.disk.open(p.host)
		members = append(members, quorum.Member{ID: b.id, Journal: v})
		h.Volumes = append(h.Volumes, shipped.Volume{ID: b.id, Store: v, Lossy: b.disk.wiped})
	}
	control, err := quorum.Open(members, quorum.Options{Scheduler: p, Origin: p.world.now + 1})
	if i := slices.IndexFunc(p.brokers, func(b *broker) bool { return b.disk.predatesWipe }); i >= 0 && errors.Is(err, quorum.ErrMixedOrigins) {
		p.world.say("%s: %v", p.machine.name, err)
		d := p.brokers[i].disk
		d.restore(nil) // as the message advises
		d.predatesWipe, h.Volumes = false, nil
		return p.openQuorum(h)
	}
	h.Control = control
	h.Reopen = func(id core.ReplicaID) (journal.Volume, bool, error) {
		v := p.broker(id).disk.open(p.host)
		p.world.cover(coverRejoin)
		return v, false, control.Rejoin(id, v)
	}
	return err
}

func (p *process) checkReplays() {
	for _, audit := range p.audits {
		audit()
	}
}

func (p *process) config() config.Config {
	c := config.Config{
		DataDir: []string{"simulated"}, Brokers: config.Count(len(p.machine.disks)), KafkaListen: []string{p.site.address(1)}, Durability: "fsync",
		Set: map[string]string{
			"lockstep.claim.lease.ms":           itoa(p.world.options.Lease / ms),
			"lockstep.release.after.lease":      fmt.Sprint(p.world.options.PromiseRelease),
			"log.retention.check.interval.ms":   "2000",
			"log.cleaner.backoff.ms":            "2000",
			"group.initial.rebalance.delay.ms":  "100",
			"group.consumer.session.timeout.ms": "6000",
		},
	}
	if p.world.ops != nil {
		maps.Copy(c.Set, operatorRunSettings)
	}
	return c
}

func (p *process) logger() *slog.Logger {
	level := slog.LevelError
	if p.world.tells {
		level = slog.LevelInfo
	}
	return slog.New(slog.NewTextHandler(p, &slog.HandlerOptions{Level: level}))
}

// Write adds a log line to the narrative. Request handlers recover from panics, so the log is where those show.
func (p *process) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), "level=")
	p.world.say("%s: %.400s", p.machine.name, text)
	if strings.HasPrefix(text, "ERROR") && strings.Contains(text, "panic") && !strings.Contains(text, "injectedPanic") {
		p.world.found("I55", "%s: %s", p.machine.name, text)
	}
	return len(line), nil
}

func (p *process) clock() core.Now {
	return core.Now{Mono: p.machine.origin + p.machine.stretch(p.world.now-p.began) + 1, Wall: p.machine.wall()}
}

type actorClock struct{ p *process }

func (c actorClock) Now() core.Now           { return c.p.clock() }
func (c actorClock) Wake(at int64, f func()) { c.p.AfterFunc(time.Duration(at-c.Now().Mono), f) }

// exit is os.Exit under a supervisor that restarts the process.
func (p *process) exit(reason string) {
	p.world.say("%s: exits: %s", p.machine.name, reason)
	p.after(0, func() { p.machine.restart(within(p.random, 500*ms, 5*sec)) })
}

func (p *process) broker(id core.ReplicaID) *broker {
	if id < 1 || int(id) > len(p.brokers) {
		return nil
	}
	return p.brokers[id-1]
}

// leader is the replica that the controller elected last, or nil.
func (p *process) leader(id core.PartitionID) *replica {
	if b := p.broker(p.newest.Leader(id)); b != nil {
		return b.replicas[id]
	}
	return nil
}

func (b *broker) name() string { return fmt.Sprintf("broker-%d", b.id) }

func (b *broker) shipped() *shipped.Broker {
	found, _ := b.home.cluster.Broker(b.id)
	return found
}

// holdImage keeps new facts from the broker for a while.
func (b *broker) holdImage(d int64) {
	if !b.home.ready {
		return
	}
	b.home.site.stall(d)
	b.shipped().HoldImage(true)
	b.home.after(d, func() { b.shipped().HoldImage(false) })
}

// stopFor stops the broker as an operator would, and starts it again later.
func (b *broker) stopFor(d int64) {
	p := b.home
	b.running = false
	if p.site.multiNode() {
		p.shutDown(d)
		return
	}
	p.Go(func() {
		p.world.say("%s: stopping %s", p.site.id, b.name())
		if err := p.daemon.StopBroker(context.Background(), b.id); err != nil {
			p.world.say("%s: %s did not stop: %v", p.site.id, b.name(), err)
		}
		b.startAfter(d)
	})
}

func (b *broker) startAfter(d int64) {
	p := b.home
	if p.site.multiNode() {
		p.after(d, func() { p.machine.restart(0) })
		return
	}
	for p.sleep(d); ; p.sleep(sec) {
		err := p.daemon.StartBroker(context.Background(), b.id)
		p.world.say("%s: start of %s: error %v", p.site.id, b.name(), err)
		if err == nil && b.disk.volume.err == nil {
			b.running, b.lost = true, nil
			return
		}
		if err == nil && p.world.healed && b.shipped().Err() == nil {
			p.exit("the operator restarts the process to reopen an idle volume")
		}
	}
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func sortedTopics[V any](m map[core.TopicID]V) []core.TopicID {
	return slices.SortedFunc(maps.Keys(m), func(a, b core.TopicID) int { return slices.Compare(a[:], b[:]) })
}

func sortedPartitions[V any](m map[core.PartitionID]V) []core.PartitionID {
	return slices.SortedFunc(maps.Keys(m), func(a, b core.PartitionID) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
	})
}
