package controlapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// MirrorDescriber is a Source that can report the source cluster's own mirrors. Without it, a topic that already has
// records here cannot be started.
type MirrorDescriber interface {
	DescribeMirrors(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error)
}

// SourceAsker is a Source that can send the source cluster any request.
type SourceAsker interface {
	Ask(ctx context.Context, config map[string]string, request kmsg.Request) (kmsg.Response, error)
}

// hiddenMirror is the error of a comparison that lacks the source's record of its takeover.
type hiddenMirror string

func (e hiddenMirror) Error() string { return string(e) }

// findHiddenMirror fails if ACLs hide a mirror of the source that has taken over one of the topics, or was registered for
// it. Without that mirror's record, the comparison would report records as missing there that it has copied.
func (h *Handlers) findHiddenMirror(ctx context.Context, d mirror.Description, topics []mirror.StartTopic, visible []describedMirror) error {
	img, unseen := h.Cluster.Newest(), map[string]bool{}
	for _, t := range topics {
		sync := img.Sync[t.Source.ID]
		keys := []core.MirrorKey{sync.Fence.By}
		for _, g := range sync.Gates {
			keys = append(keys, g.Key)
		}
		for _, key := range keys {
			if key.Cluster == d.SourceCluster {
				unseen[string(key.Mirror)] = true
			}
		}
	}
	for _, m := range visible {
		delete(unseen, m.MirrorName)
	}
	asker, ok := h.Source.(SourceAsker)
	if !ok || len(unseen) == 0 {
		return nil
	}
	response, err := asker.Ask(ctx, d.Config, &messages.DescribeClusterMirrorsRequest{MirrorNames: slices.Sorted(maps.Keys(unseen))})
	named, ok := response.(*messages.DescribeClusterMirrorsResponse)
	if err != nil || !ok {
		return err
	}
	for _, m := range named.Mirrors {
		if perr.Code(m.ErrorCode) == perr.ClusterMirrorAuthorizationFailed {
			return hiddenMirror(fmt.Sprintf("the user of mirror %s cannot see what mirror %s at cluster %s has copied: give it DESCRIBE on mirror %[2]s there, and repeat the command",
				d.Mirror, m.MirrorName, d.SourceCluster))
		}
	}
	return nil
}

// addHistories fills in the history of every topic that is writable here under the source's topic id. It returns
// the source's mirrors if it had to ask for them.
func (h *Handlers) addHistories(ctx context.Context, d mirror.Description, topics []mirror.StartTopic, r *messages.AddTopicsToMirrorRequest) ([]describedMirror, error) {
	img := h.Cluster.Newest()
	hasCopy := func(t mirror.StartTopic) bool {
		_, exists := img.Topic(t.Source.ID)
		m, mirrored := img.Mirrors[t.Source.ID]
		return exists && (!mirrored || m.State == image.MirrorStopped)
	}
	describer, ok := h.Source.(MirrorDescriber)
	if !ok || !slices.ContainsFunc(topics, hasCopy) {
		return nil, nil
	}
	remote, err := describer.DescribeMirrors(ctx, d.Config)
	if err == nil && (!r.AcceptSource || len(r.CompareTopics) > 0) {
		err = h.findHiddenMirror(ctx, d, slices.DeleteFunc(slices.Clone(topics), func(t mirror.StartTopic) bool { return !hasCopy(t) }), remote.Mirrors)
	}
	if err != nil {
		return nil, err
	}
	// The source may report a failover notice that arrived here during the request, so this cluster's side is read after it.
	// The logs are read before the mirrors are asked, so a log that a mirror has changed belongs to a topic that it reports.
	img = h.Cluster.Newest()
	logs := map[core.TopicID][]partition.View{}
	for _, t := range topics {
		if hasCopy(t) {
			logs[t.Source.ID] = h.leaderViews(img.Topics[t.Source.ID])
		}
	}
	described := make(chan []mirror.Description, 1)
	var failures []mirrorFailure
	h.describeMirrors(h.Cluster.Mirrors(), mirror.Describe{Former: true}, func(all []mirror.Description, failed []mirrorFailure) {
		failures = failed
		described <- all
	})
	all, ok := shell.Recv(h.Env, described, ctx.Done())
	if !ok {
		return nil, ctx.Err()
	}
	if len(failures) > 0 {
		return nil, errors.New(failures[0].why)
	}
	all, local := h.splitDeleted(all)
	listings := map[core.TopicID][]mirror.Listing{}
	for _, m := range all {
		local = append(local, h.describeMirror(m))
		for _, l := range m.Listings {
			listings[l.Topic] = append(listings[l.Topic], l)
		}
	}
	ours, started := takeovers(local)
	theirs, follows := takeovers(remote.Mirrors)
	successors := successorsOf(remote)
	wasAlone, shared := h.Witness.WasAlone(d.SourceCluster), sharedEnds(r)
	for i, t := range topics {
		if _, mirrored := started[t.Source.ID]; mirrored && len(r.CompareTopics) > 0 {
			continue // it has started meanwhile, and a comparison would list the source's own records
		}
		if id := t.Source.ID; hasCopy(t) {
			gated, released := waitsFor(img, id, d.SourceCluster)
			topics[i].History = &mirror.History{
				Cluster: h.Cluster.ID(), Logs: logs[id], Era: max(img.Sync[id].Era, ours[id].Era),
				Local: ours[id], Source: theirs[id], SourceFollows: follows[id], SourceSuccessor: successors[id],
				Released: released || wasAlone, Gated: gated, HandedOver: img.Sync[id].Fence.Moved,
				ReleasedEarlier: released && img.Sync[id].Fence.Number == 0 && max(img.Sync[id].Era, ours[id].Era) < theirs[id].Era,
				OtherSuccessor:  mayHaveOtherSuccessor(img, id, d.SourceCluster),
				AcceptSource:    r.AcceptSource, Shown: !r.Unattended && img.Supports(image.FeatureLevel3), Command: r.CommandId, Listings: listings[id],
				SharedEnds: shared[t.Source.Name],
			}
		}
	}
	return slices.DeleteFunc(remote.Mirrors, func(m describedMirror) bool { return m.Deleted }), nil
}

// splitDeleted separates the mirrors that exist from the takeovers that deleted ones have left.
func (h *Handlers) splitDeleted(all []mirror.Description) (existing []mirror.Description, deleted []describedMirror) {
	for _, d := range all {
		if d.Exists {
			existing = append(existing, d)
		}
		bySource := map[core.ClusterID][]messages.DescribeClusterMirrorsResponseTopic{}
		for _, f := range d.Former {
			bySource[f.Source] = append(bySource[f.Source], h.describeMirroredTopic(f.Topic))
		}
		for _, source := range slices.Sorted(maps.Keys(bySource)) {
			m := messages.NewDescribeClusterMirrorsResponseMirror()
			m.MirrorName, m.SourceClusterId, m.Topics, m.Deleted = string(d.Mirror), string(source), bySource[source], true
			deleted = append(deleted, m)
		}
	}
	return existing, deleted
}

// sharedEnds is by topic and partition. It narrows only a list, never what a start checks.
func sharedEnds(r *messages.AddTopicsToMirrorRequest) map[string]map[int32]core.Offset {
	if len(r.CompareTopics) == 0 {
		return nil
	}
	ends := map[string]map[int32]core.Offset{}
	for _, end := range r.SharedEnds {
		if ends[end.TopicName] == nil {
			ends[end.TopicName] = map[int32]core.Offset{}
		}
		ends[end.TopicName][end.Partition] = core.Offset(end.Offset)
	}
	return ends
}

// successorsOf returns the cluster to which a source has handed each topic over.
func successorsOf(source *messages.DescribeClusterMirrorsResponse) map[core.TopicID]core.ClusterID {
	successors := map[core.TopicID]core.ClusterID{}
	for _, t := range source.Sources {
		if t.Standing == registration.Superseded.String() {
			successors[t.TopicId] = core.ClusterID(wire.Escape(t.SuccessorCluster))
		}
	}
	return successors
}

// listTails answers a comparison, after the mirror has journaled the list that the operator is about to see.
func (h *Handlers) listTails(call *Call, d mirror.Description, topics []mirror.StartTopic, resp *messages.AddTopicsToMirrorResponse) {
	reply := func(listed mirror.TopicsAnswered) {
		if listed.Code != perr.None {
			call.Fail(listed.Code, listed.Text)
			return
		}
		compareTopics(d.SourceCluster, topics, listed.Topics, resp)
		if sync := h.metadataSync(); sync != nil {
			for _, tail := range resp.Tails {
				if tail.Contested {
					sync.KeepListed(tail.TopicName, d.SourceCluster)
				}
			}
		}
		call.Reply(resp)
	}
	if h.Cluster.Newest().Supports(image.FeatureLevel3) {
		h.askMirrorTopics(d.Mirror, mirror.ListTails{Topics: topics}, reply)
	} else {
		reply(mirror.TopicsAnswered{Topics: make([]mirror.TopicResult, len(topics))})
	}
}

// compareTopics reports what a start of each topic would move to quarantine. listed has a result for each topic.
func compareTopics(source core.ClusterID, topics []mirror.StartTopic, listed []mirror.TopicResult, resp *messages.AddTopicsToMirrorResponse) {
	for i, t := range topics {
		out := messages.NewAddTopicsToMirrorResponseTopicResult()
		out.TopicName = t.Source.Name
		switch history := t.History; {
		case history == nil:
		case slices.ContainsFunc(history.Logs, func(v partition.View) bool { return !v.IsLeader }):
			out = startRefused(t.Source.Name, perr.LeaderNotAvailable, fmt.Sprintf("a partition of topic %q has no leader", t.Source.Name))
		default:
			for _, tail := range history.Tails(source) {
				resp.Tails = append(resp.Tails, messages.AddTopicsToMirrorResponseTail{TopicName: t.Source.Name,
					Partition: tail.Partition, From: int64(tail.From), To: int64(tail.To), Contested: tail.Contested, Acknowledged: tail.Acknowledged, Unlisted: listed[i].Unlisted})
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
}

// leaderViews returns the view of each partition's leader, or a zero view if it has none.
func (h *Handlers) leaderViews(t *image.Topic) []partition.View {
	views := make([]partition.View, len(t.Partitions))
	for i := range views {
		views[i], _ = h.Cluster.LeaderView(core.PartitionID{Topic: t.ID, Index: int32(i)})
	}
	return views
}

// takeovers returns a cluster's newest takeover of each topic, and the source of each topic that it is still mirroring.
func takeovers(mirrors []messages.DescribeClusterMirrorsResponseMirror) (map[core.TopicID]mirror.Takeover, map[core.TopicID]core.ClusterID) {
	verbs := map[string]mirror.Verb{mirror.VerbSwitchover.String(): mirror.VerbSwitchover, mirror.VerbFailover.String(): mirror.VerbFailover}
	newest, follows := map[core.TopicID]mirror.Takeover{}, map[core.TopicID]core.ClusterID{}
	for _, m := range mirrors {
		for _, t := range m.Topics {
			if t.Phase != mirror.Stopped.String() {
				follows[t.TopicId] = core.ClusterID(wire.Escape(m.SourceClusterId))
				continue
			}
			takeover := mirror.Takeover{From: core.ClusterID(wire.Escape(m.SourceClusterId)), Verb: verbs[t.Verb], Era: core.Era(t.Era),
				Obeyed: mirror.Heard(t.SourceObeys) == mirror.HeardObeyed, OwnStarts: map[int]core.Offset{}, Starts: map[int]core.Offset{}, DivergedAt: map[int]core.Offset{}}
			for i, p := range t.Partitions {
				if p.OwnLogStart > 0 {
					takeover.OwnStarts[i] = core.Offset(p.OwnLogStart)
				}
				if p.LogStart > 0 {
					takeover.Starts[i] = core.Offset(p.LogStart)
				}
				if p.DivergedAt >= 0 {
					takeover.DivergedAt[i] = core.Offset(p.DivergedAt)
				}
				end := max(p.DestinationOffset, 0)
				if p.KeptTo >= 0 {
					end = p.KeptTo
				}
				takeover.Ends = append(takeover.Ends, mirror.MirroredEnd{Epoch: core.LeaderEpoch(p.LastMirrorEpoch), Offset: core.Offset(end)})
				takeover.Armed = append(takeover.Armed, p.Armed)
			}
			if takeover.Era.Plausible() && takeover.After(newest[t.TopicId]) {
				newest[t.TopicId] = takeover
			}
		}
	}
	return newest, follows
}

// addRejoin reports where a partition was truncated to follow its source, or has lost records since it stopped following.
func (h *Handlers) addRejoin(at *messages.DescribeClusterMirrorsResponsePartition, t *mirror.TopicDescription) {
	leader, ok := h.Cluster.LeaderStatus(core.PartitionID{Topic: t.Topic, Index: at.PartitionIndex})
	if !ok {
		at.Aligning = t.Phase != mirror.Stopped
		return
	}
	view := leader.View
	if t.PartitionAwaitsRejoin(at.PartitionIndex, *view) {
		at.OwnLogStart = int64(view.LogStart)
	}
	mark := view.Rejoined
	if mark.Session != 0 {
		at.RejoinedAt, at.QuarantinedFrom, at.QuarantinedTo = int64(mark.At), int64(mark.TailFrom), int64(mark.TailTo)
	}
	if t.Phase == mirror.Stopped || t.Phase == mirror.Diverged {
		at.LogStart = int64(view.LogStart)
	}
	switch {
	case t.Phase == mirror.Stopped:
		// The disks of a multi-node site can be restored without its record of the takeover.
		if kept := int64(view.EndOfEpoch(core.LeaderEpoch(at.LastMirrorEpoch))); kept < at.DestinationOffset {
			at.KeptTo = kept
		}
	case mark.Session == t.Session: // every replica has this mark, so it survives an election
		at.GaveUpFrom, at.GaveUpTo = at.QuarantinedFrom, at.QuarantinedTo
	case view.Aligned.Session == t.Session:
		moved := givenUp(view, t)
		at.GaveUpFrom, at.GaveUpTo = int64(moved.TailFrom), int64(moved.TailTo)
	default:
		at.Aligning = true
	}
}

// givenUp returns the range that a partition has moved to quarantine to follow its source. The other partitions of a DIVERGED
// topic are still copied, so one of them may have skipped a gap before the operator accepted the source.
func givenUp(view *partition.View, t *mirror.TopicDescription) partition.Alignment {
	if first := view.Aligned; first.TailFrom == first.TailTo && t.SourceAccepted && view.BeforeGap.Session >= t.Session-1 && acceptanceListsGaps {
		return view.BeforeGap
	}
	return view.Aligned
}

// namesTopic reports whether a request asks for a topic by its literal name.
func namesTopic(r *messages.AddTopicsToMirrorRequest, name string) bool {
	return slices.Contains(r.IncludePatterns, name) ||
		slices.ContainsFunc(r.Topics, func(t messages.AddTopicsToMirrorRequestTopicState) bool { return t.TopicName == name })
}

// waitsFor reports whether a topic's acknowledgements wait for a cluster, and whether it has been released from that. A new
// topic that is still closed has acknowledged nothing, although an earlier release of the whole mirror covers it.
func waitsFor(img *image.Image, id core.TopicID, cluster core.ClusterID) (gated, released bool) {
	isCluster := func(k core.MirrorKey) bool { return k.Cluster == cluster }
	if slices.ContainsFunc(img.Awaited(id), isCluster) && closedTopicCountsAsGated {
		return true, false
	}
	sync := img.Sync[id]
	for _, g := range sync.Gates {
		if isCluster(g.Key) && !slices.Contains(sync.Released, g.Key) {
			return true, false // the release of an earlier mirror of that cluster no longer matters
		}
	}
	return slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return isCluster(g.Key) }), slices.ContainsFunc(sync.Released, isCluster)
}

// mayHaveOtherSuccessor reports whether a cluster besides source may have taken a topic over. The standby of a pair with a
// witness does that by itself. This site need not have heard of it, and a restore can make the standby forget it.
func mayHaveOtherSuccessor(img *image.Image, id core.TopicID, source core.ClusterID) bool {
	sync := img.Sync[id]
	isStandby := func(p image.MirrorPatterns) bool {
		return p.Witnessed && p.Key.Cluster != source && (slices.Contains(sync.Settled, p.Key) || orders.IsGated(img, p.Key, id))
	}
	return sync.Fence.Moved && sync.Fence.By.Cluster != source || slices.ContainsFunc(img.Patterns, isStandby) && standbyMayHaveAcked
}
