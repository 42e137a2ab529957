package controlapi

import (
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/outage"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// DescribeClusterMirrors v0 describes this cluster's mirrors and the registrations of other clusters. An unknown value is
// -1.
func (h *Handlers) DescribeClusterMirrors(r *messages.DescribeClusterMirrorsRequest, call *Call) {
	resp := r.ResponseKind().(*messages.DescribeClusterMirrorsResponse)
	if len(r.DeletionLookups) > 0 {
		h.confirmDeletions(r.DeletionLookups, resp, call)
		return
	}
	if r.FailoverOnly {
		if r.PairedClusterId != "" && len(r.MirrorNames) == 1 && call.SeesCluster(access.ClusterAction) {
			h.Witness.NotePeer(core.MirrorKey{Cluster: core.ClusterID(wire.Escape(r.PairedClusterId)), Mirror: core.MirrorName(r.MirrorNames[0])})
		}
		resp.Failover = h.describeFailover(call)
		call.Reply(resp)
		return
	}
	names := h.Cluster.Mirrors()
	if len(r.MirrorNames) > 0 && r.ClusterId == nil { // epochs are looked up in all mirrors
		names = h.mirrorsNamed(r.MirrorNames...)
	}
	query := mirror.Describe{Former: r.IncludeDeleted, OmitPartitions: r.OmitPartitions && r.ClusterId == nil} // epochs are looked up in the partitions
	h.describeMirrors(names, query, func(all []mirror.Description, failures []mirrorFailure) {
		all, resp.Mirrors = h.splitDeleted(call.describable(all))
		for _, m := range failures {
			if call.seesMirror(string(m.name)) {
				out := messages.NewDescribeClusterMirrorsResponseMirror()
				out.MirrorName, out.ErrorCode, out.ErrorMessage = string(m.name), int16(mirrorFailed), text(m.why)
				resp.Mirrors = append(resp.Mirrors, out)
			}
		}
		for _, name := range handler.Unique(r.MirrorNames) {
			if !call.May(access.Describe, access.ClusterMirror, name) {
				out := messages.NewDescribeClusterMirrorsResponseMirror()
				out.MirrorName, out.ErrorCode = name, int16(perr.ClusterMirrorAuthorizationFailed)
				out.ErrorMessage = text(call.Denial(access.Describe, access.ClusterMirror, name))
				resp.Mirrors = append(resp.Mirrors, out)
				continue
			}
			if !slices.ContainsFunc(all, func(d mirror.Description) bool { return string(d.Mirror) == name }) &&
				!slices.ContainsFunc(failures, func(m mirrorFailure) bool { return string(m.name) == name }) {
				out := messages.NewDescribeClusterMirrorsResponseMirror()
				out.MirrorName, out.ErrorCode = name, int16(perr.UnknownClusterMirror)
				out.ErrorMessage = text(h.noMirror(core.MirrorName(name)))
				resp.Mirrors = append(resp.Mirrors, out)
			}
		}
		for _, d := range all {
			if len(r.MirrorNames) == 0 || slices.Contains(r.MirrorNames, string(d.Mirror)) {
				if r.OmitPartitions {
					d.Topics = withoutPartitions(d.Topics)
				}
				out := h.describeMirror(d)
				out.AuthorizedOperations = call.Operations(access.ClusterMirror, out.MirrorName, r.IncludeAuthorizedOperations)
				resp.Mirrors = append(resp.Mirrors, out)
			}
		}
		if r.ClusterId != nil {
			resp.LookupResults = lookUpEpochs(all, core.ClusterID(*r.ClusterId), r.LastMirrorEpochLookups)
		}
		shell.Ask(h.Cluster.ToRegistration(), registration.Describe{}, func(d registration.Described, failed *shell.Failed) {
			if failed != nil && len(r.MirrorNames) == 0 { // a request for named mirrors does not need the registrations
				resp.ErrorCode, resp.ErrorMessage = int16(mirrorFailed), text("cannot read the registrations of this cluster: "+failed.Text)
			}
			resp.Sources, resp.Failover = call.sourcesFor(h.describeSources(d.Ledger)), h.describeFailover(call)
			resp.RegisteredPatterns = h.describeRegisteredPatterns(call)
			call.Reply(resp)
		})
	})
}

// describeRegisteredPatterns lets an operator set a mirror up again after its cluster has lost it.
func (h *Handlers) describeRegisteredPatterns(call *Call) (list []messages.DescribeClusterMirrorsResponseRegisteredPattern) {
	for _, p := range h.Cluster.Newest().Patterns {
		if call.seesMirror(string(p.Key.Mirror)) {
			list = append(list, messages.DescribeClusterMirrorsResponseRegisteredPattern{ClusterId: wire.Escape(p.Key.Cluster), MirrorName: wire.Escape(p.Key.Mirror),
				IncludePatterns: p.Selector.Patterns(pattern.Async, pattern.Sync), ExcludePatterns: p.Selector.Exclude, Released: p.Released, Witnessed: p.Witnessed})
		}
	}
	return list
}

func withoutPartitions(topics []mirror.TopicDescription) []mirror.TopicDescription {
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].Partitions = nil
	}
	return topics
}

func (h *Handlers) describeFailover(call *Call) *messages.DescribeClusterMirrorsResponseFailover {
	if h.Witness == nil || !call.seesMirror(string(h.Witness.Mirror)) {
		return nil
	}
	s, _ := h.Witness.Status()
	return &messages.DescribeClusterMirrorsResponseFailover{MirrorName: string(h.Witness.Mirror), Witness: h.hasWitness(), Ready: s.Ready, Reason: s.Reason, Clash: s.Clash, LostChanges: s.LostChanges,
		OldEntry: s.OldEntry, PeerClusterId: string(s.Peer), SourceClusterId: string(s.Source), TimeoutMs: s.Timeout.Milliseconds(),
		WritesAlone: h.Witness.WritesWithoutWitness(), TookOver: h.Cluster.Newest().Contact == image.TookOverEmpty}
}

func (h *Handlers) describeMirror(d mirror.Description) messages.DescribeClusterMirrorsResponseMirror {
	out := messages.NewDescribeClusterMirrorsResponseMirror()
	out.MirrorName, out.SourceClusterId, out.SourceBootstrap = string(d.Mirror), string(d.SourceCluster), d.Config[bootstrapServers]
	out.IncludePatterns, out.ExcludePatterns = d.Include, d.Exclude
	describePatterns(&out, d.Patterns)
	out.DeletedTopics, out.Filters = describeDeleted(d.Deleted), mirrorFilters(d.Config)
	if h.Network != nil {
		h.Network.DescribeLink(&out)
	}
	out.Topics = slices.Grow(out.Topics, len(d.Topics))
	for _, t := range d.Topics {
		if t.Heard == mirror.HeardRefused {
			if gated, _ := waitsFor(h.Cluster.Newest(), t.Topic, d.SourceCluster); gated {
				t = t.WithRejoinedSource()
			}
		}
		out.Topics = append(out.Topics, h.describeMirroredTopic(t))
	}
	return out
}

func (h *Handlers) describeMirroredTopic(t mirror.TopicDescription) messages.DescribeClusterMirrorsResponseTopic {
	out := messages.NewDescribeClusterMirrorsResponseTopic()
	out.TopicName, out.TopicId = t.Name, t.Topic
	out.DesiredMirrorType, out.EffectiveMirrorType, out.RecoveryPending = int8(t.Desired), int8(t.Effective), t.Recovery
	out.Phase, out.State, out.ArmedPartitions = t.Phase.String(), t.State, t.Armed
	out.ClaimTimeMs, out.ClaimTimeIndex = claim(t.T)
	out.Unconfirmed, out.Partial, out.Reporting, out.ZeroRpo = t.Unconfirmed, t.Partial, t.Reporting, t.ZeroRPO
	out.ContactTimeMs = known(t.ContactWall)
	out.RegistrationEpoch, out.Generation, out.ReleaseNumber = int64(t.Epoch), int64(t.Generation), int64(t.Release)
	out.Class, out.Paused, out.Successor = t.Class.String(), t.Paused, string(t.Successor)
	out.RetryAttempt, out.ErrorMessage, out.UnregisterDenied = t.RetryAttempt, text(t.ErrorMessage), t.UnregisterDenied
	out.Verb, out.Era, out.SwitchingOver, out.TellingSource, out.SourceObeys = t.Verb.String(), int64(t.Era), t.Moving, t.Telling, int8(t.Heard)
	h.addLocalFault(&out, t)
	out.Partitions = slices.Grow(out.Partitions, len(t.Partitions))
	for _, p := range t.Partitions {
		at := messages.NewDescribeClusterMirrorsResponsePartition()
		at.PartitionIndex, at.StateValue = p.Partition, p.State
		at.SourceOffset, at.DestinationOffset, at.Lag = int64(p.SourceOffset), int64(p.DestinationOffset), p.Lag
		at.RetryAttempt, at.ErrorMessage = int16(min(p.RetryAttempt, 1<<15-1)), text(p.ErrorMessage)
		at.Armed, at.ZeroRpoFrom = p.Armed, int64(p.ZeroRPOFrom)
		at.ClaimTimeMs, _ = claim(p.T)
		at.FailingSinceMs = known(p.FailingSinceWall)
		at.SourceEpoch, at.LastMirrorEpoch = int32(p.SourceEpoch), int32(p.LastMirroredEpoch)
		at.SourceEnd, at.GatedIn, at.Refused = int64(p.SourceEnd), int32(p.GatedIn), p.Refused
		at.SkippedFrom, at.SkippedTo, at.SkippedTotal = int64(p.Skipped.Newest.From), int64(p.Skipped.Newest.To), p.Skipped.Total
		if p.DivergedAt != nil {
			at.DivergedAt = int64(*p.DivergedAt)
		}
		h.addRejoin(&at, &t)
		if t.Phase != mirror.Stopped {
			// An earlier restore of the source may have left a mark with the number of the new session.
			at.Aligning = at.Aligning || p.Accepting
			h.addOwn(&at, core.PartitionID{Topic: t.Topic, Index: p.Partition})
		}
		out.Partitions = append(out.Partitions, at)
	}
	return out
}

// addLocalFault puts a fault of this cluster's replicas first. The error of a partition is then only its consequence.
func (h *Handlers) addLocalFault(out *messages.DescribeClusterMirrorsResponseTopic, t mirror.TopicDescription) {
	fault := outage.Of(h.Cluster.Newest(), t.Topic)
	if fault.Reason == "" {
		return
	}
	why := fault.Explain(h.Cluster.ID())
	if t.ErrorMessage != "" && !strings.HasPrefix(t.ErrorMessage, "partition ") {
		why += "; " + t.ErrorMessage
	}
	out.ErrorMessage = &why
	if t.Phase == mirror.Stopping && fault.Offline && fault.Down != "" {
		out.State += ", waiting for " + fault.Down
	}
}

// addOwn adds what the local leader knows even without the source: the source epoch of its log, its end, and the floor. A
// floor of another epoch is left out, because readers would compare it as one of this epoch (C15).
func (h *Handlers) addOwn(at *messages.DescribeClusterMirrorsResponsePartition, id core.PartitionID) {
	leader, ok := h.Cluster.LeaderStatus(id)
	if !ok {
		return
	}
	view := leader.View
	at.SourceEpoch = int32(view.Adopted)
	at.DestinationOffset = max(at.DestinationOffset, int64(view.LEO))
	if floor := leader.Floor; floor != nil && floor.SourceEpoch == view.Adopted {
		at.Floor = int64(floor.Floor)
	}
}

// claim returns the claim time T, or -1 if there is none.
func claim(t mirror.ClaimTime) (clock, index int64) {
	if t == (mirror.ClaimTime{}) {
		return -1, -1
	}
	return t.Clock, t.Index
}

func known(wall int64) int64 {
	if wall == 0 {
		return -1
	}
	return wall
}

// lookUpEpochs tells another cluster the last epochs that were mirrored from it, under any mirror name.
func lookUpEpochs(all []mirror.Description, source core.ClusterID, asked []messages.DescribeClusterMirrorsRequestLookup) []messages.DescribeClusterMirrorsResponseLookupResult {
	var results []messages.DescribeClusterMirrorsResponseLookupResult
	for _, q := range asked {
		out := messages.NewDescribeClusterMirrorsResponseLookupResult()
		out.TopicId = q.TopicId
		for _, index := range q.Partitions {
			at := messages.NewDescribeClusterMirrorsResponseLookupPartition()
			at.PartitionIndex, at.LastMirrorEpoch = index, int32(lastMirrored(all, source, q.TopicId, index))
			out.Partitions = append(out.Partitions, at)
		}
		results = append(results, out)
	}
	return results
}

func lastMirrored(all []mirror.Description, source core.ClusterID, topic core.TopicID, index int32) core.LeaderEpoch {
	epoch := core.NoEpoch
	for _, d := range all {
		if d.SourceCluster != source {
			continue
		}
		for _, t := range d.Topics {
			if t.Topic != topic {
				continue
			}
			for _, p := range t.Partitions {
				if p.Partition == index {
					epoch = max(epoch, p.LastMirroredEpoch)
				}
			}
		}
	}
	return epoch
}
