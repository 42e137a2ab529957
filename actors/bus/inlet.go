package bus

import (
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

// inlet is the source's side: floors and commands of destinations in, evidence and notices out.
type inlet struct {
	bus  *Bus
	link *link
	node siteNode
	log  *slog.Logger
	wake chan struct{}

	nonces nonces

	mu     sync.Mutex
	echoes echoes
	gated  map[core.PartitionID]sentEvidence
	dirty  map[core.PartitionID]bool

	deferred     map[core.PartitionID]bool // changed, but too soon after their last evidence
	nextDeferred time.Time
	nextSweep    time.Time
	idle         rotation[sentEvidence]
	waiting      map[core.PartitionID]bool // gated partitions with pending acks; every sweep visits them
}

// sentEvidence is what was last sent about a partition, one entry per mirror.
type sentEvidence struct {
	at   time.Time
	list []Evidence
}

const (
	// evidenceGap is the shortest time between two rounds of evidence.
	evidenceGap = 10 * time.Millisecond
	// evidenceEvery is how often evidence is repeated while only offsets move under load.
	evidenceEvery = 250 * time.Millisecond
	// maxHeard bounds what unknown senders can make us remember.
	maxHeard = 4096
	// partitionsPerEvidence keeps a message of evidence, about 140 bytes a partition, below MaxChunk.
	partitionsPerEvidence = 2048
	// maxName is Kafka's limit for names, which a mirror shares.
	maxName = 249
)

// openInlet connects to this cluster's own NATS and begins to listen.
func openInlet(b *Bus, self string, extra []nats.Option) (*inlet, error) {
	n := &inlet{bus: b, node: soleNode{}, log: b.options.Log, wake: make(chan struct{}, 1),
		echoes: newEchoes(), gated: map[core.PartitionID]sentEvidence{},
		waiting: map[core.PartitionID]bool{}, deferred: map[core.PartitionID]bool{}, dirty: map[core.PartitionID]bool{}}
	if node, ok := b.options.Source.(siteNode); ok {
		n.node = node
	}
	l, err := dial(b.options.Transport, route{server: properties.NATS{URL: b.options.URL}}, "source", &b.count, b.options.Log, func() {}, extra...)
	if err != nil {
		return nil, err
	}
	n.link = l
	if err := l.listen(anyFloorsSubject(self), n.ifOpen(func(m Message) { n.receiveFloors(m.Data, nil) })); err != nil {
		l.close()
		return nil, err
	}
	if err := l.listen(controlSubject(self), n.ifOpen(n.receiveUnsigned)); err != nil {
		l.close()
		return nil, err
	}
	if err := l.listen(channelPrefix(self)+"*.up", n.receiveSigned); err != nil {
		l.close()
		return nil, err
	}
	b.running.Go(b.env, n.run)
	return n, nil
}

// receiveFloors hands on a destination's floors. Every one is fenced by the HW actor; a forged mirror or
// an unknown partition finds no gate there. signer is nil for an unsigned message.
func (n *inlet) receiveFloors(payload []byte, signer *core.MirrorKey) {
	msg, err := messages.DecodeBus(payload)
	if err != nil {
		n.bus.count.malformed.Add(1)
		return
	}
	m, ok := msg.(*messages.ReplicaFloors)
	if !ok {
		n.bus.count.foreign.Add(1)
		return
	}
	if _, err := token(core.ClusterID(m.DestinationCluster)); err != nil || m.MirrorName == "" || len(m.MirrorName) > maxName {
		n.bus.count.malformed.Add(1)
		return
	}
	key := core.MirrorKey{Cluster: core.ClusterID(m.DestinationCluster), Mirror: core.MirrorName(m.MirrorName)}
	if signer != nil && key != *signer && floorsOfSignerOnly {
		n.bus.count.denied.Add(1)
		return
	}
	n.hear(key, m) // first, so that the evidence these floors trigger echoes them
	for i := range m.Topics {
		for j := range m.Topics[i].Partitions {
			p := &m.Topics[i].Partitions[j]
			id := core.PartitionID{Topic: m.Topics[i].TopicId, Index: p.Partition}
			if signer == nil && n.external() && !n.node.Leads(id) {
				continue
			}
			n.bus.count.floorsReceived.Add(1)
			report := facts.Report(key, p)
			report.Sender = m.Sender
			n.bus.options.Source.ReportFloor(id, report)
		}
	}
}

// changed asks for evidence of a partition.
func (n *inlet) changed(id core.PartitionID) {
	n.mu.Lock()
	n.dirty[id] = true
	n.mu.Unlock()
	shell.Signal(n.wake)
}

// notify is sent once: what it says comes again with every refused fetch and Register.
func (n *inlet) notify(key core.MirrorKey, m *messages.ReleasedNotice, topics []core.TopicID) {
	to, err := token(key.Cluster)
	if err != nil {
		return
	}
	m.SourceCluster, m.DestinationCluster, m.MirrorName = string(n.bus.options.Cluster), to, string(key.Mirror)
	for _, t := range topics {
		m.TopicIds = append(m.TopicIds, t)
	}
	n.sendTo(key, messages.EncodeBus(m))
}
