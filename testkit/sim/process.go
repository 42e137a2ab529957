package sim

import (
	"cmp"
	"context"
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
	"lockstep/actors/core/image"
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
	daemon  *daemon.Daemon
	cluster *shipped.Cluster
	control *quorum.Quorum
	ready   bool
	began   int64
	life    int

	boxes    []*mailbox
	seams    map[shipped.Link]*seam
	seamList []*seam // in order of first use
	audits   []func()

	controller   *controllerActor
	registration *registrationActor
	mirrors      map[core.MirrorName]*mirrorActor
	brokers      []*broker
	newest       *image.Image // the oracle's own fold of the published facts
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

func newProcess(s *site) *process {
	p := &process{host: s.world.newHost(fmt.Sprint(s.id, "/", s.lives)), began: s.world.now, life: s.lives, newest: image.Empty(),
		mirrors: map[core.MirrorName]*mirrorActor{}, seams: map[shipped.Link]*seam{}}
	p.site, p.env = s, shell.Simulated(p)
	for i, d := range s.volumes {
		p.brokers = append(p.brokers, &broker{id: core.ReplicaID(i + 1), home: p, disk: d, running: true, replicas: map[core.PartitionID]*replica{}})
	}
	return p
}

// start opens the control quorum and runs the daemon's own wiring on it.
func (p *process) start() (err error) {
	w, s := p.world, p.site
	w.say("%s: process %d starts", s.id, p.life)
	var members []quorum.Member
	var volumes []shipped.Volume
	for _, b := range p.brokers {
		v := b.disk.open(p.host)
		members = append(members, quorum.Member{ID: b.id, Journal: v})
		volumes = append(volumes, shipped.Volume{ID: b.id, Store: v, Lossy: b.disk.wiped})
	}
	p.control, err = quorum.Open(members, quorum.Options{Scheduler: p})
	if err != nil {
		return err
	}
	p.daemon, err = daemon.Host(p.config(), daemon.Hosting{
		Env: p.env, Clock: actorClock{p}, Log: p.logger(), Listen: p.listen, Exit: p.exit,
		Cluster: s.id, Volumes: volumes, Control: p.control,
		Reopen: func(id core.ReplicaID) (journal.Volume, bool, error) {
			v := p.broker(id).disk.open(p.host)
			w.cover(coverRejoin)
			return v, false, p.control.Rejoin(id, v)
		},
		Configure: func(o *shipped.Options) { o.Intercept, o.Quarantine = p.intercept, p.site.quarantine },
		ConfigureBus: func(o *bus.Options) {
			o.Listen, o.URL, o.Transport = "", simnats.URL(string(s.id)), w.net.nats.Transport(string(s.id), p.env)
		},
		Client: func(seeds []string) kmsg.Requestor { return newClient(p.host, w.net.listeners[seeds[0]].host.site) },
	})
	if err != nil {
		return err
	}
	p.cluster, p.ready = p.daemon.Cluster(), true
	for _, d := range s.volumes {
		d.wiped = false // the controller has recorded which brokers are LOSSY
	}
	w.say("%s: ready", s.id)
	return nil
}

func (p *process) config() config.Config {
	return config.Config{
		DataDir: []string{"simulated"}, Brokers: config.Count(len(p.brokers)), KafkaListen: []string{p.site.address(1)}, Durability: "fsync",
		Set: map[string]string{
			"lockstep.claim.lease.ms":           itoa(p.world.options.Lease / ms),
			"log.retention.check.interval.ms":   "2000",
			"log.cleaner.backoff.ms":            "2000",
			"group.initial.rebalance.delay.ms":  "100",
			"group.consumer.session.timeout.ms": "6000",
		},
	}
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
	p.world.say("%s: %.400s", p.site.id, text)
	if strings.HasPrefix(text, "ERROR") && strings.Contains(text, "panic") && !strings.Contains(text, "injectedPanic") {
		p.world.found("I55", "%s: %s", p.site.id, text)
	}
	return len(line), nil
}

func (p *process) clock() core.Now {
	return core.Now{Mono: p.site.stretch(p.world.now-p.began) + 1, Wall: p.site.wall()}
}

type actorClock struct{ p *process }

func (c actorClock) Now() core.Now           { return c.p.clock() }
func (c actorClock) Wake(at int64, f func()) { c.p.AfterFunc(time.Duration(at-c.Now().Mono), f) }

// exit is os.Exit under a supervisor that restarts the process.
func (p *process) exit(reason string) {
	p.world.say("%s: exits: %s", p.site.id, reason)
	p.after(0, func() {
		p.site.kill()
		p.world.after(within(p.random, 500*ms, 5*sec), p.site.boot)
	})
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

func (b *broker) shipped() *shipped.Broker { return b.home.cluster.Brokers()[b.id-1] }

// holdImage keeps new facts from the broker for a while.
func (b *broker) holdImage(d int64) {
	b.home.site.stall(d)
	b.shipped().HoldImage(true)
	b.home.after(d, func() { b.shipped().HoldImage(false) })
}

// stopFor stops the broker as an operator would, and starts it again later.
func (b *broker) stopFor(d int64) {
	p := b.home
	b.running = false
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
