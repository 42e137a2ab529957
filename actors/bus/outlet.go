package bus

import (
	"bytes"
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// outlet is a mirror's way to its source: floors out, evidence and notices in.
type outlet struct {
	bus        *Bus
	name       core.MirrorName
	log        *slog.Logger
	wake       chan struct{}
	sourceSeen chan struct{} // wakes keepLink

	mu          sync.Mutex
	source      facts.Source
	sourceSince time.Time // when source began to name its cluster
	linkErr     error
	link        *link // nil while there is no URL
	floors      map[core.PartitionID]*sentFloor
	dirty       map[core.PartitionID]bool
	again       bool // the link came up: everything once more

	waiting    map[core.PartitionID]bool // acks wait for these floors
	byTopic    map[core.TopicID][]int32  // the keys of floors
	nextRepeat int64                     // mono ns of the next pass over waiting
	lastSweep  int64                     // mono ns
	idle       rotation[*sentFloor]
	lease      time.Duration // the mirror's own claim lease; 0: not known
}

// sentFloor is the newest floor of one partition.
type sentFloor struct {
	known  bool // false: only the place is known
	floor  highwater.PublishFloor
	broker core.ReplicaID
	sent   int64 // mono ns
}

const (
	// repeatWaiting is how often a floor is repeated while the source says that acks wait for it: the only
	// cure for a lost message.
	repeatWaiting = 100 * time.Millisecond
	// floorsPerMessage keeps a message of floors, about 100 bytes a partition with its topic, below MaxChunk.
	floorsPerMessage = 4096
	// sweepsPerLease is how often idle partitions are checked for an overdue repeat. In between, only those that changed are visited.
	sweepsPerLease = 10
)

func newOutlet(b *Bus, name core.MirrorName) *outlet {
	return &outlet{bus: b, name: name, log: b.options.Log.With("mirror", name), wake: make(chan struct{}, 1), sourceSeen: make(chan struct{}, 1),
		floors: map[core.PartitionID]*sentFloor{}, dirty: map[core.PartitionID]bool{},
		waiting: map[core.PartitionID]bool{}, byTopic: map[core.TopicID][]int32{}}
}

// run sends what is due.
func (o *outlet) run() {
	for o.bus.env.WaitFor(repeatWaiting, o.bus.ctx.Done(), o.wake) != 0 {
		o.flush()
	}
}

func (o *outlet) connected() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.link != nil && o.link.up()
}

// repeat sends every floor again: what was sent while the link was down is lost.
func (o *outlet) repeat() {
	o.mu.Lock()
	o.again = true
	o.mu.Unlock()
	shell.Signal(o.wake)
}

// put takes a floor. Two leaders in turn may publish; both tell the truth, the newer one is kept.
func (o *outlet) put(id core.PartitionID, f highwater.PublishFloor) {
	if !busSendsFloorUnchanged {
		for _, r := range f.Replicas {
			f.Floor = max(f.Floor, r.LEO)
		}
	}
	o.mu.Lock()
	e := o.entry(id)
	older := keepNewestFloor && e.known && (f.DestEpoch < e.floor.DestEpoch || f.DestEpoch == e.floor.DestEpoch && f.Seq < e.floor.Seq)
	if !older {
		e.floor, e.known, o.lease = f, true, 3*time.Duration(f.RepeatNs)
		o.dirty[id] = true
	}
	o.mu.Unlock()
	if !older {
		shell.Signal(o.wake)
	}
}

func (o *outlet) placed(id core.PartitionID, broker core.ReplicaID, waiters bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.entry(id).broker = broker
	o.setWaiting(id, waiters)
}

func (o *outlet) setWaiting(id core.PartitionID, waiters bool) {
	if waiters && repeatFloorsWhileWaiting {
		o.waiting[id] = true
	} else {
		delete(o.waiting, id)
	}
}

func (o *outlet) entry(id core.PartitionID) *sentFloor {
	e, ok := o.floors[id]
	if !ok {
		e = &sentFloor{}
		o.floors[id] = e
		o.byTopic[id.Topic] = append(o.byTopic[id.Topic], id.Index)
	}
	return e
}

func (o *outlet) forget(topic core.TopicID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, index := range o.byTopic[topic] {
		id := core.PartitionID{Topic: topic, Index: index}
		delete(o.floors, id)
		delete(o.dirty, id)
		delete(o.waiting, id)
	}
	delete(o.byTopic, topic)
}

// ForgetPartition stops repeating the floor of a partition that another node now leads.
func (b *Bus) ForgetPartition(name core.MirrorName, id core.PartitionID) {
	o := b.outlet(name)
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.floors, id)
	delete(o.dirty, id)
	delete(o.waiting, id)
	if i := slices.Index(o.byTopic[id.Topic], id.Index); i >= 0 {
		o.byTopic[id.Topic] = slices.Delete(o.byTopic[id.Topic], i, i+1)
	}
}

// due takes the floors that are to be sent now, by the source broker that leads their partition.
func (o *outlet) due(now int64) map[core.ReplicaID][]core.PartitionID {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.link == nil || !o.link.up() {
		return nil // what stays dirty goes when the link is up
	}
	o.markRepeats(now)
	per := map[core.ReplicaID][]core.PartitionID{}
	for id := range o.dirty {
		if e := o.floors[id]; e.known {
			e.sent = now
			per[e.broker] = append(per[e.broker], id)
		}
	}
	o.dirty = map[core.PartitionID]bool{} // a cleared map would keep its largest size, and iterating costs that much
	return per
}

// markRepeats marks the unchanged floors that must be sent again. o.mu must be held.
func (o *outlet) markRepeats(now int64) {
	if now >= o.nextRepeat {
		o.nextRepeat = now + int64(repeatWaiting/4)
		for id := range o.waiting {
			if time.Duration(now-o.floors[id].sent) >= repeatWaiting {
				o.dirty[id] = true
			}
		}
	}
	if o.again {
		for id := range o.floors {
			o.dirty[id] = true
		}
		o.again = false
	}
	lease := o.bus.options.Lease
	if o.lease > 0 && repeatWithinLease {
		lease = min(lease, o.lease)
	}
	if time.Duration(now-o.lastSweep) < lease/sweepsPerLease {
		return
	}
	o.lastSweep = now
	o.idle.sweep(o.floors, func(id core.PartitionID, e *sentFloor) {
		if time.Duration(now-e.sent) >= lease/3 {
			o.dirty[id] = true
		}
	})
}

// flush sends what is due, chunked.
func (o *outlet) flush() {
	now := o.bus.options.Home.Now().Mono
	for broker, ids := range shell.Entries(o.bus.env, o.due(now)) {
		slices.SortFunc(ids, comparePartitions)
		for chunk := range slices.Chunk(ids, floorsPerMessage) {
			o.send(broker, chunk, now)
		}
	}
}

func comparePartitions(a, b core.PartitionID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

func (o *outlet) send(broker core.ReplicaID, ids []core.PartitionID, now int64) {
	m := &messages.ReplicaFloors{DestinationCluster: string(o.bus.options.Cluster), MirrorName: string(o.name), Sender: o.bus.sender, SentMono: now}
	o.mu.Lock()
	for _, id := range ids {
		e := o.floors[id]
		if e == nil {
			continue // forgotten meanwhile
		}
		facts.AddFloor(m, id, e.floor)
	}
	l := o.link
	o.mu.Unlock()
	if l == nil {
		return
	}
	payload := messages.EncodeBus(m)
	if half := len(ids) / 2; half > 0 && !l.fits(payload) {
		o.send(broker, ids[:half], now)
		o.send(broker, ids[half:], now)
		return
	}
	o.bus.count.floorsSent.Add(int64(len(ids)))
	l.publishFloors(broker, payload)
}

// receive reads what the source says. It runs on a goroutine of the client.
func (o *outlet) receive(payload []byte, source core.ClusterID) {
	msg, err := messages.DecodeBus(payload)
	if err != nil {
		o.bus.count.malformed.Add(1)
		return
	}
	switch m := msg.(type) {
	case *messages.GateEvidence:
		if o.forUs(m.SourceCluster, m.DestinationCluster, m.MirrorName, source) {
			o.receiveEvidence(m)
		}
	case *messages.ReleasedNotice:
		if o.forUs(m.SourceCluster, m.DestinationCluster, m.MirrorName, source) {
			o.receiveRelease(m)
		}
	default:
		o.bus.count.foreign.Add(1)
	}
}

// forUs checks the address inside the message: subjects are only routing.
func (o *outlet) forUs(from, to, name string, source core.ClusterID) bool {
	if from == string(source) && to == string(o.bus.options.Cluster) || !addressInsideMessage {
		return name == string(o.name) // evidence for other mirrors of ours comes by the same subject
	}
	o.bus.count.foreign.Add(1)
	return false
}

func (o *outlet) receiveEvidence(m *messages.GateEvidence) {
	// Freshness counts from when we sent the floor that this answers (F19). An echo of another process, or
	// of the future, answers nothing of ours.
	sent := int64(0)
	if (m.Sender == o.bus.sender || !echoOfThisProcessOnly) && m.SentMono > 0 && m.SentMono <= o.bus.options.Home.Now().Mono {
		sent = m.SentMono
	}
	for i := range m.Topics {
		for j := range m.Topics[i].Partitions {
			id := core.PartitionID{Topic: m.Topics[i].TopicId, Index: m.Topics[i].Partitions[j].Partition}
			e := &m.Topics[i].Partitions[j].Evidence
			o.mu.Lock()
			known := o.floors[id]
			behind := false
			if known != nil {
				o.setWaiting(id, e.HasWaiters)
				behind = !facts.Covers(known.floor.Floor, e)
			}
			o.mu.Unlock()
			o.bus.count.evidenceReceived.Add(1)
			if known == nil && e.Gating {
				o.bus.options.Home.Tell(o.name, mirror.ReportUnknownPartition{ID: id})
			}
			// A partition we never reported of cannot be gated on us.
			if (known != nil || !evidenceOfReportedOnly) && e.Gating {
				evidence := facts.Evidence(id, sent, e)
				if behind {
					// A floor can trail the log, so only a fetcher can tell whether records are lost.
					evidence.Behind = &mirror.Shortfall{LeaderEpoch: core.NoEpoch}
				}
				o.bus.options.Home.Tell(o.name, evidence)
			}
		}
	}
}

func (o *outlet) receiveRelease(m *messages.ReleasedNotice) {
	var topics []core.TopicID
	for _, id := range m.TopicIds {
		topics = append(topics, id)
	}
	if m.Lifted {
		o.bus.options.Home.Tell(o.name, mirror.ReportLifted{Topics: topics})
		return
	}
	o.bus.options.Home.Tell(o.name, mirror.ReportReleased{Number: core.ReleaseNumber(m.ReleaseNumber), Topics: topics})
}
