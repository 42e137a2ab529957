package controlapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// AddTopicsToMirror v0–1, also called StartMirrorTopics. In v0 each topic names its mirror. v1 names the mirror once and
// adds patterns, which also apply to later topics. The source resolves names and patterns first, because only it knows the
// topic ids.
func (h *Handlers) AddTopicsToMirror(r *messages.AddTopicsToMirrorRequest, call *Call) {
	name, err := mirrorOf(r)
	if err != nil {
		call.Fail(perr.InvalidRequest, err.Error())
		return
	}
	if !call.requireMirror(access.Alter, string(name)) {
		return
	}
	if why := checkPatterns(r.IncludePatterns, r.ExcludePatterns); why != "" {
		call.Fail(perr.InvalidRequest, why)
		return
	}
	var why string
	if r.IncludePatterns, why = call.authorizePatterns(r.IncludePatterns); why != "" {
		call.Fail(perr.TopicAuthorizationFailed, why)
		return
	}
	h.withMirror(name, call.Fail, func(d mirror.Description) {
		h.detached(call, func(ctx context.Context) { h.startTopics(ctx, call, r, d) })
	})
}

// startTopics resolves the topics at the source, sends them to the mirror and collects the results.
func (h *Handlers) startTopics(ctx context.Context, call *Call, r *messages.AddTopicsToMirrorRequest, d mirror.Description) {
	resp := r.ResponseKind().(*messages.AddTopicsToMirrorResponse)
	if r.Version >= 1 && r.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = h.Env.WithTimeout(ctx, time.Duration(r.TimeoutMs)*time.Millisecond)
		defer cancel()
	}
	h.moveLeftovers(ctx, call, r, d)
	var remote []describedMirror
	cmd, missing, err := h.topicsToStart(ctx, call, r, d)
	if err == nil {
		cmd.Topics, err = h.withoutOwnDeletions(ctx, r, d, cmd.Topics)
	}
	if err == nil {
		left, refused := h.moveCopiesBack(ctx, r, cmd.Topics)
		cmd.Topics, missing = left, append(missing, refused...)
		remote, err = h.addHistories(ctx, d, cmd.Topics, r)
	}
	if err == nil && len(r.CompareTopics) == 0 {
		cmd.WitnessedFailback, err = h.onlySourceKnowsWitness(ctx, d)
	}
	if hidden, ok := errors.AsType[hiddenMirror](err); ok {
		call.Fail(perr.ClusterMirrorAuthorizationFailed, string(hidden))
		return
	}
	if err != nil {
		call.Fail(perr.RequestTimedOut, fmt.Sprintf("cannot list the topics of the source at %s: %v", d.Config[bootstrapServers], err))
		return
	}
	if len(r.CompareTopics) > 0 {
		resp.Topics = missing
		h.listTails(call, d, cmd.Topics, resp)
		return
	}
	inherited, code, why := h.inheritFilters(ctx, call, d, cmd.Topics, remote)
	if code != perr.None {
		call.Fail(code, why)
		return
	}
	if cmd.KeepRole = !call.automatic && h.Witness.Decides(d.Mirror); cmd.KeepRole {
		img, standby := h.Cluster.Newest(), core.MirrorKey{Cluster: d.SourceCluster, Mirror: d.Mirror}
		cmd.Writes = routing.HasWritableTopic(d.Mirror, img, h.Cluster.Registrations()) ||
			routing.OpensByPatterns(d.Mirror, img, h.Cluster.Registrations()) && !h.Witness.WasReplacedBy(standby)
	}
	before, _ := h.Witness.Status()
	h.askMirrorTopics(d.Mirror, cmd, func(answered mirror.TopicsAnswered) {
		resp.ErrorCode, resp.ErrorMessage = int16(answered.Code), text(answered.Text)
		for _, t := range answered.Topics {
			if t.Loop && !namesTopic(r, t.Name) {
				continue // a pattern skips what the source mirrors from here
			}
			if inherited != "" && t.Code == perr.None {
				t.Warning, inherited = strings.TrimPrefix(t.Warning+"; "+inherited, "; "), ""
			}
			out := messages.NewAddTopicsToMirrorResponseTopicResult()
			out.TopicName, out.ErrorCode, out.ErrorMessage, out.Warning = t.Name, int16(t.Code), text(t.Text), text(t.Warning)
			resp.Topics = append(resp.Topics, out)
		}
		resp.Topics = append(resp.Topics, missing...)
		// A copy closes the writer's service listener, which ends the pair's readiness.
		if before.Source == h.Cluster.ID() && anySucceeded(answered) {
			h.replyOnceNotReady(d.Mirror, before, call, resp)
			return
		}
		call.Reply(resp)
	})
}

// onlySourceKnowsWitness reports whether d is the failback mirror of a pair whose witness this site has lost the record of (V10).
func (h *Handlers) onlySourceKnowsWitness(ctx context.Context, d mirror.Description) (bool, error) {
	asker, ok := h.Source.(SourceAsker)
	if !ok || h.Witness == nil || d.Mirror != h.Witness.Mirror.Failback() || h.isWitnessedFailback(d.Mirror) {
		return false, nil
	}
	response, err := asker.Ask(ctx, d.Config, &messages.DescribeClusterMirrorsRequest{FailoverOnly: true})
	source, ok := response.(*messages.DescribeClusterMirrorsResponse)
	if err != nil || !ok || source.Failover == nil {
		return false, err
	}
	return source.Failover.Witness && source.Failover.MirrorName == string(h.Witness.Mirror), nil
}

// mirrorOf returns the one mirror that a request names.
func mirrorOf(r *messages.AddTopicsToMirrorRequest) (core.MirrorName, error) {
	if r.Version >= 1 {
		return core.MirrorName(r.MirrorName), nil
	}
	var name core.MirrorName
	for _, t := range r.Topics {
		switch {
		case t.MirrorName == nil:
			return "", fmt.Errorf("topic %s names no mirror", t.TopicName)
		case name != "" && core.MirrorName(*t.MirrorName) != name:
			return "", fmt.Errorf("topics of mirrors %s and %s in one request; send one request for each mirror", name, *t.MirrorName)
		}
		name = core.MirrorName(*t.MirrorName)
	}
	if name == "" {
		return "", errors.New("the request names no topics")
	}
	return name, nil
}

// topicsToStart resolves names and patterns at the source. missing has the results of the topics that cannot be started.
func (h *Handlers) topicsToStart(ctx context.Context, call *Call, r *messages.AddTopicsToMirrorRequest, d mirror.Description) (
	cmd mirror.StartTopics, missing []messages.AddTopicsToMirrorResponseTopicResult, err error) {
	asked := map[string]messages.AddTopicsToMirrorRequestTopicState{}
	names := slices.Clone(r.CompareTopics)
	for _, t := range r.Topics {
		asked[t.TopicName] = t
		names = append(names, t.TopicName)
	}
	found, err := h.Source.Topics(ctx, d.Config, names, r.IncludePatterns, r.ExcludePatterns)
	if err != nil {
		return cmd, nil, err
	}
	cmd.Type = mirror.Type(r.MirrorType)
	// Naming topics without patterns leaves the mirror's patterns as they are.
	if len(r.IncludePatterns)+len(r.ExcludePatterns) > 0 {
		cmd.Include, cmd.Exclude = r.IncludePatterns, r.ExcludePatterns
	}
	have := map[string]bool{}
	for _, t := range found {
		want, named := asked[t.Name]
		kind := cmd.Type
		if named {
			kind = mirror.Type(want.MirrorType)
		}
		have[t.Name] = true
		if !wire.LegalTopicName(t.Name) {
			missing = append(missing, startRefused(wire.Escape(t.Name), perr.InvalidTopicException, "the source's topic has an invalid name: exclude it, or "+nameSyntax))
			continue
		}
		if _, exists := h.Cluster.Newest().TopicNamed(t.Name); exists && r.NewTopicsOnly {
			continue
		}
		if why := h.missingToStart(call, t); why != "" {
			missing = append(missing, startRefused(t.Name, perr.TopicAuthorizationFailed, why))
			continue
		}
		if named && want.TopicId != [16]byte{} && core.TopicID(want.TopicId) != t.ID {
			missing = append(missing, startRefused(t.Name, perr.InconsistentTopicId,
				fmt.Sprintf("the source has topic %s under id %s, not %s", t.Name, t.ID, core.TopicID(want.TopicId))))
			continue
		}
		cmd.Topics = append(cmd.Topics, mirror.StartTopic{Source: t, Type: kind})
	}
	for _, name := range names {
		if !have[name] {
			missing = append(missing, startRefused(name, perr.UnknownTopicOrPartition,
				fmt.Sprintf("the source at %s has no topic %s", d.Config[bootstrapServers], name)))
		}
	}
	return cmd, missing, nil
}

func startRefused(name string, code perr.Code, why string) messages.AddTopicsToMirrorResponseTopicResult {
	out := messages.NewAddTopicsToMirrorResponseTopicResult()
	out.TopicName, out.ErrorCode, out.ErrorMessage = name, int16(code), &why
	return out
}
