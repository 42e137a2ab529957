package front

import (
	"slices"

	"lockstep/actors/broker"
	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/clusterd/internal/quota"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// mirrorFetch is what a Fetch v20 says as a mirror: which partitions it reports floors of, and whether
// they are gated. The methods of a nil mirrorFetch are those of an ordinary consumer's fetch.
type mirrorFetch struct {
	front   *Front
	from    Client
	key     core.MirrorKey
	plain   bool // the peer speaks only the KIP: lists instead of floors
	reports map[core.PartitionID]report
	soon    bool // a list is behind: the peer must be able to send the next one
}

// report is the standing of one reported partition when the request arrived.
type report struct {
	epoch    core.RegistrationEpoch
	refusal  perr.Code // 952, 953, or see mayLag; None: registered, and read up to LEO
	released core.ReleaseNumber
	ended    core.RegistrationEpoch // the topic has been a copy here since, so the mirror comes from a backup
	leaving  bool                   // released, and acks still wait for its floors (C4)
}

// takeReports hands the floors of a fetch to the leaders' HW actors. Only a key that this broker's image
// has registered counts; anybody else's report is ignored and denied per partition, and never lets the
// sender read above HW (C1, F47).
func (f *Front) takeReports(r *messages.FetchRequest, from Client) *mirrorFetch {
	if r.Version < 20 {
		return nil
	}
	m := &mirrorFetch{front: f, from: from, reports: map[core.PartitionID]report{}}
	for _, t := range r.MirrorReplicaInfo.Topics {
		for _, p := range t.Partitions {
			m.reports[core.PartitionID{Topic: t.TopicId, Index: p.Partition}] = report{refusal: perr.InvalidSyncRegistration}
		}
	}
	floors := r.MirrorReplicaInfo.Floors
	if floors == nil {
		m.takeLists(r, from)
		return m
	}
	m.key = controlapi.MirrorKey(floors.DestinationCluster, floors.MirrorName)
	img := f.broker.Image()
	for _, t := range floors.Topics {
		for _, p := range t.Partitions {
			id := core.PartitionID{Topic: t.TopicId, Index: p.Partition}
			standing := f.standing(img, m.key, t.TopicId, core.RegistrationEpoch(p.RegistrationEpoch))
			if standing.refusal == perr.None && gatesOtherData(img, m.key, t.TopicId, p.DataIncarnation) {
				standing.refusal = perr.InvalidSyncRegistration
			}
			m.reports[id] = standing
			if standing.refusal == perr.None || standing.leaving {
				f.cluster.ReportFloor(id, facts.Report(m.key, &p))
			}
		}
	}
	m.takeLogStarts(r)
	return m
}

// gatesOtherData reports whether the gate of a mirror is for another copy than the one that reports. A wiped source uses
// its registration epochs again, so a backup of the destination can have the current one.
func gatesOtherData(img *image.Image, key core.MirrorKey, topic core.TopicID, data core.Incarnation) bool {
	return otherDataIsRefused && slices.ContainsFunc(img.Sync[topic].Gates, func(g image.Gate) bool { return g.Key == key && g.Incarnation != data })
}

// takeLogStarts notes where the copies of a registered mirror begin.
func (m *mirrorFetch) takeLogStarts(r *messages.FetchRequest) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			id := core.PartitionID{Topic: t.TopicId, Index: p.Partition}
			if standing, reported := m.reports[id]; !reported || standing.refusal != perr.None {
				continue
			}
			if replica, ok := m.front.broker.Replica(id); ok {
				replica.NoteMirrorStart(m.key, max(core.Offset(p.LogStartOffset), core.Unknown))
			}
		}
	}
}

// reportsFloors tells a fetch that acks may hang on: whose it is must have the right to act for the cluster (F47).
func reportsFloors(r *messages.FetchRequest) bool {
	info := &r.MirrorReplicaInfo
	return r.Version >= 20 && (len(info.Topics) > 0 || info.Floors != nil && len(info.Floors.Topics) > 0)
}

// standing judges a registration epoch. The image decides; an epoch that it does not have is looked up in
// the ledger: known there, this broker will apply it soon (953); unknown there, it is void (952). Both end
// the mirror's read above HW, neither its async reads (C1, C5).
func (f *Front) standing(img *image.Image, key core.MirrorKey, topic core.TopicID, epoch core.RegistrationEpoch) report {
	var own image.Gate
	gating := false
	for _, g := range img.Sync[topic].Gates {
		if g.Key == key && (g.Epoch == epoch || epoch == unnamed && g.Plain) {
			own, gating = g, true
		}
	}
	if gating && orders.Successor(img, topic) != "" && img.Sync[topic].Fence.By != key {
		// The refusal ends a parked fetch at once, and also ends the claim of a mirror that cannot read the successor's name.
		return report{epoch: own.Epoch, refusal: perr.InvalidSyncRegistration, leaving: true}
	}
	ledger := f.cluster.Registrations()
	entry, known := ledger.Look(key, topic)
	// A mirror that was released hears of it at once, also while acks still wait for it (C4).
	leaving := gating && known && entry.Epoch == 0 && entry.Released != 0
	if gating {
		epoch = own.Epoch
	}
	if gating && !leaving {
		return report{epoch: epoch}
	}
	switch {
	case !gating && f.mayLag(img, ledger, entry, epoch):
		return report{epoch: epoch, refusal: perr.UnknownLeaderEpoch}
	case known && entry.Epoch != 0 && (entry.Epoch == epoch || epoch == unnamed) && tellPropagatingApart:
		return report{epoch: epoch, refusal: perr.MirrorRegistrationPropagating}
	case known && entry.Released != 0:
		told := registration.ReportTold{Key: key, Topic: topic, Number: entry.Released}
		f.cluster.TellRegistration(told)
	case entry.Yielded && 0 < epoch && epoch <= ledger.LastEpoch && orders.Role(img, topic) == partition.Writable,
		0 < epoch && epoch < entry.Epoch && replacedRegistrationEnds:
		return report{epoch: epoch, refusal: perr.InvalidSyncRegistration, ended: epoch}
	default:
		f.control.Witness.NotePeer(key)
		f.log.Warn("mirror reported progress under an unknown registration", "mirror", key.String(),
			"topic", topic.String(), "registration_epoch", int64(epoch))
	}
	return report{epoch: epoch, refusal: perr.InvalidSyncRegistration, released: entry.Released, leaving: leaving}
}

// mayLag reports whether a registration may be missing from img only because this node is behind its controller. The
// mirror then gets an ordinary retriable error, because 952 and 953 count towards a demotion (N1).
func (f *Front) mayLag(img *image.Image, ledger registration.Ledger, entry registration.LedgerEntry, epoch core.RegistrationEpoch) bool {
	ended := epoch > 0 && epoch <= ledger.LastEpoch && entry.Epoch != epoch
	return epoch != 0 && !ended && f.cluster.MayLack(f.broker, img, epoch)
}

// gates reports whether acknowledgements here wait, or are about to wait, for what this fetch reports.
func (m *mirrorFetch) gates() bool {
	if m == nil {
		return false
	}
	for _, r := range m.reports {
		if r.refusal == perr.None || r.refusal == perr.MirrorRegistrationPropagating || r.leaving {
			return true
		}
	}
	return false
}

// checksSyncTopic recognizes a SYNC mirror's divergence check, for which acks wait after every change of leader.
func (f *Front) checksSyncTopic(r *messages.FetchRequest, from Client) bool {
	if r.Version < 20 || r.MaxBytes != 1 {
		return false
	}
	img := f.broker.Image()
	gated := slices.ContainsFunc(r.Topics, func(t messages.FetchRequestTopic) bool { return len(img.Sync[t.TopicId].Gates) > 0 })
	return gated && f.caller(from).SeesCluster(access.ClusterAction)
}

// catchesUpAfterRelease reports whether a fetch may be that of a mirror on its way back to SYNC. A default quota is meant
// for consumers, and one below the producers' rate would leave the topic unprotected for good.
func (f *Front) catchesUpAfterRelease(r *messages.FetchRequest, from Client) bool {
	img := f.broker.Image()
	if r.Version < 20 || len(img.Quotas) == 0 {
		return false
	}
	isSender := func(key core.MirrorKey) bool { return f.cluster.Registrations().Admits(key, from.Principal) }
	released := slices.ContainsFunc(r.Topics, func(t messages.FetchRequestTopic) bool {
		return slices.ContainsFunc(img.Sync[t.TopicId].Released, isSender)
	})
	return released && f.caller(from).SeesCluster(access.ClusterAction) && !quota.HasOwnFetchQuota(img, quota.Client{User: from.Principal.Name(), ID: from.ID})
}

// unnamed stands for the registration of a peer that speaks only the KIP, which names none.
const unnamed = core.RegistrationEpoch(-1)

// bound is up to where this fetch may read a partition, or why it may not read it at all. It is judged
// again at each attempt: a registration that was released meanwhile ends the read above HW at once.
func (m *mirrorFetch) bound(id core.PartitionID, isolation int8) (partition.Position, perr.Code) {
	if m != nil {
		if m.front.control.Witness.HidesCopy(m.front.broker.Image(), id.Topic) {
			return partition.PositionHW, perr.UnknownLeaderEpoch
		}
		if r, reported := m.reports[id]; reported {
			if r.refusal == perr.None {
				r = m.front.standing(m.front.broker.Image(), m.key, id.Topic, m.named(r.epoch))
				m.reports[id] = r
			}
			if r.refusal != perr.None && denyUnregistered {
				return partition.PositionLEO, r.refusal
			}
			return partition.PositionLEO, perr.None
		}
	}
	if !mirrorsAloneReadAboveHW {
		return partition.PositionLEO, perr.None
	}
	if isolation == 1 {
		return partition.PositionLSO, perr.None
	}
	return partition.PositionHW, perr.None
}

// state adds what the leader states of its gates, also beside an error: a destination needs the
// cumulative unclean epoch before it adopts a source epoch (R11). Evidence about the gate itself is
// positive only and checked at this instant (C4). replica is nil when this broker does not lead.
func (m *mirrorFetch) state(out *answeredPartition, asked *askedPartition, id core.PartitionID, replica *broker.Replica) {
	if m == nil {
		return
	}
	if replica != nil && asked.CompareOffset >= 0 {
		m.compare(out, replica, core.Offset(asked.CompareOffset))
	}
	if replica != nil && asked.WantsWholeEpochs {
		view := replica.View()
		for _, epoch := range view.WholeEpochs {
			out.WholeEpochs = append(out.WholeEpochs, int32(epoch))
		}
		if view.Role == partition.Mirroring {
			out.CopyEnd = int64(view.LEO)
		}
	}
	r := m.reports[id]
	out.ReleaseNumber, out.EndedRegistration = int64(r.released), int64(r.ended)
	if replica != nil {
		view := replica.View() // after the records were read, so that the mark covers whatever they lack (R15)
		out.ForgottenBefore, out.Removal = int64(view.Forgotten), removalOf(view.Removal)
		// The probes of a divergence check ask for one byte.
		if core.Offset(asked.FetchOffset) < view.Removal.Below && asked.PartitionMaxBytes != 1 {
			replica.NoteCopying()
		}
		out.Evidence = evidenceFor(m.front.cluster, replica, m.key, r.epoch)
		if out.Evidence == nil && asked.WantsWholeEpochs && out.ErrorCode == 0 {
			// The mirror would take this cluster for a plain Kafka source, and truncate with fewer guards.
			out.ErrorCode = int16(perr.UnknownLeaderEpoch)
			replica.Wake()
		}
		if asked.AdoptedIncarnation != [16]byte{} {
			continues, known := m.front.cluster.Continues(id, asked.AdoptedIncarnation, core.LeaderEpoch(asked.AdoptedEpoch))
			out.MayBeRestored = known && !continues
			out.MayReuseEpochs = out.MayBeRestored && !m.front.cluster.Newest().Remembers(asked.AdoptedIncarnation) ||
				mirror.Replaced(view, core.Offset(asked.CompareOffset), core.LeaderEpoch(asked.AdoptedEpoch))
			out.MayBeRestored = out.MayBeRestored || view.IncompleteAfter(core.Offset(asked.CompareOffset))
		}
	}
}

func removalOf(m partition.RemovalMark) *messages.FetchResponseRemovalMark {
	return &messages.FetchResponseRemovalMark{Below: int64(m.Below), WallMs: m.WallMs, Broker: int32(m.Broker)}
}

// tail says what batch ends at an offset of our log, whether it is committed or not: a mirror compares it with its own,
// since epochs alone do not tell a source that was restored from an older copy, which counts them again (R11).
func (f *Front) tail(replica *broker.Replica, at core.Offset) int64 {
	crc, err := replica.Tail(at)
	if err != nil {
		f.log.Error("reading a partition failed", "partition", replica.ID().String(), "offset", int64(at), "reason", err.Error())
	}
	return crc
}

// evidenceFor renders what the leader states of its gates at this instant; nil when the controller's
// newest word is another leader or another epoch.
func evidenceFor(c *broker.Cluster, r *broker.Replica, key core.MirrorKey, epoch core.RegistrationEpoch) *messages.PartitionEvidence {
	e, ok := c.Evidence(r.ID())
	view := r.View()
	if !ok || e.Epoch != view.Epoch {
		return nil
	}
	out := messages.NewPartitionEvidence()
	out.SourceEpoch, out.LastUncleanEpoch, out.HasWaiters = int32(e.Epoch), int32(e.LastUnclean), e.HasWaiters
	out.Era, out.Unsynced, out.Incarnation = int64(e.Era), e.Unsynced, e.Incarnation
	out.Successor = string(e.Successor)
	out.HighWatermark = int64(max(e.HW, view.HW)) // gates are published when they change, the view at every advance
	out.TimeMs = e.UngatedMs
	for _, g := range e.Gates {
		if g.Key == key && g.Epoch == epoch {
			out.Gating, out.RegistrationEpoch = true, int64(g.Epoch)
			out.GateStart, out.FloorAccepted, out.LogEnd = int64(g.GateStart), int64(g.Floor), facts.LogEnd(e.LEO, g.Floor)
			out.TimeMs, out.TimeIndex = e.T.Clock, e.T.Index
			out.LeaseMs, out.Promised, out.Partitions = e.LeaseMs, e.Promised, e.Partitions
		}
	}
	return &out
}

// mayReport authorizes a fetch that reports a mirror's progress. A destination does not register again after the
// source is upgraded, so its first report binds the mirror.
func (f *Front) mayReport(r *messages.FetchRequest, from Client) bool {
	key := core.MirrorKey{Mirror: core.MirrorName(r.MirrorReplicaInfo.MirrorName)}
	if floors := r.MirrorReplicaInfo.Floors; floors != nil {
		key = controlapi.MirrorKey(floors.DestinationCluster, floors.MirrorName)
	}
	if f.control.ActsFor(f.caller(from), key, controlapi.DeniedFloors) != "" {
		return false
	}
	sender := f.caller(from).Sender()
	if bound, registered := f.cluster.Registrations().Principals[key]; registered && bound == "" && sender.Binds {
		f.cluster.TellRegistration(registration.AdoptMirror{Key: key, Sender: sender})
	}
	return true
}

// compare returns the checksum of the batch at an offset. Above the high watermark that takes CLUSTER_ACTION. Other
// clients get a retriable error, because an ASYNC mirror would take a missing checksum for "nothing to compare".
func (m *mirrorFetch) compare(out *answeredPartition, replica *broker.Replica, at core.Offset) {
	switch view := replica.View(); {
	case at < view.HW || m.front.caller(m.from).SeesCluster(access.ClusterAction):
		out.ComparedCrc, out.ComparedEpoch = m.front.tail(replica, at), int32(partition.EpochAt(view.Epochs, at))
	case at < view.LEO && out.ErrorCode == 0:
		out.ErrorCode = int16(perr.OffsetNotAvailable)
	}
}
