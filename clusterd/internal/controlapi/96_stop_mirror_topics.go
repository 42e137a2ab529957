package controlapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/clusterd/internal/outage"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// StopMirrorTopics v0 ends mirroring of topics and makes them writable here, by a stop, a switchover or a failover (C8, C9).
// It responds once the start of that is durable, and DescribeClusterMirrors shows the progress.
func (h *Handlers) StopMirrorTopics(r *messages.StopMirrorTopicsRequest, call *Call) {
	if !call.requireMirror(access.Alter, r.MirrorName) {
		return
	}
	if r.Verb == admin.Discard {
		h.withMirror(core.MirrorName(r.MirrorName), call.Fail, func(d mirror.Description) { h.discardOrphans(r, d, call) })
		return
	}
	if v := mirror.Verb(r.Verb); v != mirror.VerbStop && v != mirror.VerbSwitchover && v != mirror.VerbFailover {
		call.Fail(perr.InvalidRequest, fmt.Sprintf("invalid verb %d; 0 is STOP, 1 is SWITCHOVER, 2 is FAILOVER, 3 is DISCARD", r.Verb))
		return
	}
	if why := checkPatterns(r.Patterns); why != "" {
		call.Fail(perr.InvalidRequest, why)
		return
	}
	h.withMirror(core.MirrorName(r.MirrorName), call.Fail, func(d mirror.Description) {
		var check func(context.Context) (ofPair bool, refusal string)
		switch verb := mirror.Verb(r.Verb); {
		case verb == mirror.VerbSwitchover && h.Witness.Decides(d.Mirror):
			check = func(context.Context) (bool, string) {
				return false, h.Witness.MoveLeftoversFirst(core.MirrorKey{Cluster: d.SourceCluster, Mirror: d.Mirror})
			}
		case verb != mirror.VerbStop && !r.Force && (h.hasWitness() || h.Witness.MustAskPeer()) && !h.Witness.Mirror.Covers(d.Mirror):
			check = func(ctx context.Context) (bool, string) { return h.checkTakeoverFromThirdSite(ctx, r, d) }
		default:
			h.stopTopics(r, d, false, call)
			return
		}
		h.detached(call, func(ctx context.Context) {
			if ofPair, why := check(ctx); why != "" {
				call.Fail(perr.InvalidClusterMirrorState, why)
			} else {
				h.stopTopics(r, d, ofPair, call)
			}
		})
	})
}

// checkTakeoverFromThirdSite makes the checks of V26 that can block. ofPair is that of witness.Service.CheckAtStandby.
func (h *Handlers) checkTakeoverFromThirdSite(ctx context.Context, r *messages.StopMirrorTopicsRequest, d mirror.Description) (ofPair bool, refusal string) {
	w := h.Witness
	if h.hasWitness() {
		ofPair, refusal = w.CheckAtStandby(ctx, d, mirror.Verb(r.Verb), selectedBy(r))
	}
	if w.MustAskPeer() && (w.CannotFindPeer() || w.ConcernsPair(d.SourceCluster, ofPair) || routing.CopiesForPair(w.Mirror, d.Mirror, h.Broker.Image(), h.Cluster.Registrations())) {
		refusal = cmp.Or(w.AskBeforeTakeover(ctx, d), refusal)
	}
	return ofPair, refusal
}

func selectedBy(r *messages.StopMirrorTopicsRequest) func(name string) bool {
	patterns, named := pattern.NewList(r.Patterns), map[string]bool{}
	for _, t := range r.Topics {
		named[t.TopicName] = true
	}
	return func(name string) bool { return named[name] || patterns.Match(name) }
}

func (h *Handlers) stopTopics(r *messages.StopMirrorTopicsRequest, d mirror.Description, ofPair bool, call *Call) {
	resp := r.ResponseKind().(*messages.StopMirrorTopicsResponse)
	cmd := mirror.StopTopics{Exclude: r.Patterns, Verb: mirror.Verb(r.Verb), Force: r.Force, HasWitness: h.Witness.Decides(d.Mirror)}
	cmd.InWitnessedPair, cmd.WitnessedFailback = ofPair || h.inWitnessedPair(d.Mirror), h.isWitnessedFailback(d.Mirror)
	cmd.MovesClients = h.Witness != nil && h.Witness.Mirror.Covers(d.Mirror)
	add := func(name string, code perr.Code, why, warning string) {
		out := messages.NewStopMirrorTopicsResponseTopicResult()
		out.TopicName, out.ErrorCode, out.ErrorMessage, out.Warning = name, int16(code), text(why), text(warning)
		resp.Topics = append(resp.Topics, out)
	}
	named, byName := map[string]bool{}, topicsNamed(d)
	for _, t := range r.Topics {
		ids, ok := byName[t.TopicName]
		if !ok {
			add(t.TopicName, perr.TopicNotInClusterMirror, fmt.Sprintf("mirror %s has no topic %s", d.Mirror, t.TopicName), "")
			continue
		}
		if !named[t.TopicName] {
			named[t.TopicName] = true
			cmd.Topics = append(cmd.Topics, ids...)
		}
	}
	selected := selectedBy(r)
	for _, t := range d.Topics {
		if t.Phase != mirror.Stopped && !named[t.Name] && selected(t.Name) {
			cmd.Topics = append(cmd.Topics, t.Topic)
		}
	}
	cmd.HandedTo = handedTo(h.Cluster.Newest(), cmd.Topics)
	// A source without topics has nothing to hand over. The witness lets the clients move once it has no change to lose either.
	copies := slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Phase != mirror.Stopped })
	if cmd.Verb == mirror.VerbSwitchover && !copies && len(d.Include) > 0 && !r.Force && cmd.HasWitness {
		cmd.Verb = mirror.VerbFailover
	}
	if why := h.Witness.RefuseTakeover(d.Mirror, d.SourceCluster, cmd.InWitnessedPair); why != "" && isUnforcedTakeover(cmd) {
		call.Fail(perr.InvalidClusterMirrorState, why)
		return
	}
	if sync := h.metadataSync(); sync != nil && r.Force {
		sync.ForceOpen(d.Mirror) // first, so that it covers only the topics of an earlier command
	}
	if sync := h.metadataSync(); sync != nil && r.Verb == admin.Failover {
		sync.NoteFailover(d.Mirror)
	}
	before, _ := h.Witness.Status()
	h.askToStop(d, cmd, r.Verb == admin.Switchover, call, func(answered mirror.TopicsAnswered) {
		resp.ErrorCode, resp.ErrorMessage = int16(answered.Code), text(answered.Text)
		for i := range answered.Topics {
			t := &answered.Topics[i]
			// The mirror takes unconfirmed partitions for a lost source, and would advise a failover.
			if fault := outage.Of(h.Cluster.Newest(), t.Topic); t.Code == perr.InvalidClusterMirrorState && fault.Reason != "" {
				t.Text = fmt.Sprintf("topic %q cannot be switched over: %s", t.Name, fault.Explain(h.Cluster.ID()))
			}
			add(t.Name, t.Code, t.Text, t.Warning)
		}
		if cmd.Verb != mirror.VerbSwitchover && anySucceeded(answered) {
			h.Witness.NoteStop(d.Mirror)
			h.replyOnceNotReady(d.Mirror, before, call, resp)
			return
		}
		call.Reply(resp)
	})
}

// handedTo names the cluster that has taken the writes of each of the topics that has moved away.
func handedTo(img *image.Image, topics []core.TopicID) map[core.TopicID]core.ClusterID {
	writers := map[core.TopicID]core.ClusterID{}
	for _, id := range topics {
		if fence := img.Sync[id].Fence; fence.Moved {
			writers[id] = fence.By.Cluster
		}
	}
	return writers
}

// topicOf finds a topic of a mirror by id, or by name when the id is zero.
func topicOf(d mirror.Description, name string, id core.TopicID) (core.TopicID, bool) {
	for _, t := range d.Topics {
		if id == t.Topic || id.IsZero() && name == t.Name {
			return t.Topic, true
		}
	}
	return core.TopicID{}, false
}

// inWitnessedPair reports whether a mirror without a witness of its own copies topics of a pair that has one: it is that
// pair's failback mirror, or follows a third site that their writes have moved to (V19).
func (h *Handlers) inWitnessedPair(name core.MirrorName) bool {
	w := h.Witness
	return h.isWitnessedFailback(name) || h.hasWitness() && w.Mirror != name && routing.CopiesForPair(w.Mirror, name, h.Broker.Image(), h.Cluster.Registrations())
}

func (h *Handlers) isWitnessedFailback(name core.MirrorName) bool {
	return slices.ContainsFunc(h.Broker.Image().Patterns, func(p image.MirrorPatterns) bool {
		return p.Witnessed && p.Key.Mirror != name && p.Key.Mirror.Covers(name)
	})
}
