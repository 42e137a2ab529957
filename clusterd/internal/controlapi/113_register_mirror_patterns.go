package controlapi

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// patternPollStep is how often a waiting request looks for a new image.
const patternPollStep = 50 * time.Millisecond

// yieldWait paces the requests of a destination that has taken over, while this site rejoins.
const yieldWait = 200 * time.Millisecond

// patternRestPerTopic lengthens the step after a look at all topics, because the image changes all the time while they move.
const patternRestPerTopic = 50 * time.Microsecond

// RegisterMirrorPatterns v0 registers a destination's topic patterns and long-polls for topics that match them.
func (h *Handlers) RegisterMirrorPatterns(r *messages.RegisterMirrorPatternsRequest, call *Call) {
	resp := r.ResponseKind().(*messages.RegisterMirrorPatternsResponse)
	key := MirrorKey(r.ClusterId, r.MirrorName)
	// An ASYNC mirror works without this permission, so its denial is neither logged nor counted.
	if h.Cluster.Registrations().Admits(key, call.Principal) && !call.SeesCluster(access.ClusterAction) {
		call.Fail(perr.ClusterAuthorizationFailed, call.ClusterDenial(access.ClusterAction))
		return
	}
	if why := h.ActsFor(call.Caller, key, DeniedPatterns); why != "" {
		call.Fail(perr.ClusterAuthorizationFailed, why)
		return
	}
	cmd, why := h.patternsToRegister(r, call)
	if why != "" {
		call.Fail(perr.InvalidRequest, why)
		return
	}
	h.detached(call, func(ctx context.Context) {
		if h.Witness.YieldsTo(ctx, key, r.TookOver) {
			h.Env.WaitFor(yieldWait, ctx.Done())
			call.Fail(perr.RequestTimedOut, "the patterns stay until this cluster has become the standby")
			return
		}
		answer, err := shell.Call(context.WithoutCancel(ctx), h.Env, h.Cluster.ToRegistration(), cmd)
		if err != nil {
			answer.Code = perr.CoordinatorNotAvailable
		}
		resp.ErrorCode, resp.ErrorMessage, resp.Revision = int16(answer.Code), text(answer.Text), answer.Revision
		if e := answer.Newer; e != nil {
			resp.Newer = &messages.RegisterMirrorPatternsResponseNewerPatterns{EditedMs: e.AtMs, AsyncPatterns: e.Async, SyncPatterns: e.Sync, ExcludePatterns: e.Exclude, SyncTopics: e.SyncTopics}
		}
		if answer.Code != perr.FencedStateEpoch && answer.Code != perr.ClusterAuthorizationFailed {
			h.shareFilters(ctx, r, cmd.Key, resp)
			h.awaitMatchingTopics(ctx, r, cmd.Key, resp)
			resp.Witnessed = h.Witness.MayRelease(cmd.Key)
		}
		call.Reply(resp)
	})
}

// shareFilters gives both mirrors of a pair with a witness the newer filters (C18). If it fails, the next request repeats it.
func (h *Handlers) shareFilters(ctx context.Context, r *messages.RegisterMirrorPatternsRequest, key core.MirrorKey, resp *messages.RegisterMirrorPatternsResponse) {
	if !h.Witness.Decides(key.Mirror) {
		return
	}
	theirs := mirror.ShareFilters{From: key.Cluster, Filters: mirror.Filters{EditedMs: r.FiltersEditedMs, Settings: r.Filters}}
	if ours, err := shell.Call(ctx, h.Env, h.Cluster.ToMirror(key.Mirror), theirs); err == nil {
		resp.FiltersEditedMs, resp.Filters = ours.Filters.EditedMs, ours.Filters.Settings
	}
}

func (h *Handlers) patternsToRegister(r *messages.RegisterMirrorPatternsRequest, call *Call) (cmd registration.RegisterPatterns, why string) {
	if !wire.LegalName(r.MirrorName) || !wire.LegalName(r.ClusterId) || core.ClusterID(r.ClusterId) == h.Cluster.ID() {
		return cmd, fmt.Sprintf("invalid mirror %.100q of cluster %.100q: send the destination's mirror name and cluster id", r.MirrorName, r.ClusterId)
	}
	// Stops are never refused and may add rules beyond the destination's own limit.
	if n := len(r.Rules) + len(r.ExcludePatterns); n > 2*mirror.MaxPatterns {
		return cmd, fmt.Sprintf("the mirror has %d patterns and the limit is %d: use wider patterns", n, 2*mirror.MaxPatterns)
	}
	cmd = registration.RegisterPatterns{
		Key:      MirrorKey(r.ClusterId, r.MirrorName),
		Revision: r.Revision, Session: r.Session, Sender: call.Sender(), Selection: pattern.Selection{Exclude: r.ExcludePatterns},
		EditedMs: max(r.EditedMs, 0), TakesNewer: r.EditedMs >= 0, Replaced: r.TookOver || h.Witness.WasReplacedBy(MirrorKey(r.ClusterId, r.MirrorName)),
		Reader: image.Reader{Principal: call.Principal, Host: call.Host,
			Restricted: call.Access.On && !call.Access.Super[call.Principal], OpenUnlessNamed: call.Access.OpenUnlessNamed},
	}
	if r.FailoverTimeoutMs > 0 {
		cmd.FailoverTimeoutMs = min(max(r.FailoverTimeoutMs, mirror.MinFailoverTimeoutMs), mirror.MaxFailoverTimeoutMs)
	}
	cmd.NoTakeover = h.Witness.ShowsNoTakeover(cmd.Key)
	cmd.MissesWitness = r.ReliesOnWitness && !h.Witness.Decides(cmd.Key.Mirror)
	texts := slices.Clone(r.ExcludePatterns)
	for _, rule := range r.Rules {
		action := pattern.Action(rule.Action)
		if action < pattern.Async || action > pattern.Skip {
			return cmd, fmt.Sprintf("invalid action %d for pattern %.100q: use 0 (ASYNC), 1 (SYNC) or 2 (skip)", action, rule.Pattern)
		}
		cmd.Selection.Rules = append(cmd.Selection.Rules, pattern.Rule{Pattern: rule.Pattern, Action: action})
		texts = append(texts, rule.Pattern)
	}
	for _, id := range r.Declined {
		cmd.Declined = append(cmd.Declined, id)
	}
	if registered := h.Broker.Image().PatternsOf(cmd.Key); !registered.Selector.Equal(cmd.Selection) {
		for chunk := range slices.Chunk(texts, maxPatterns) {
			if why := checkPatterns(chunk); why != "" {
				return cmd, why
			}
		}
	}
	return cmd, ""
}

// awaitMatchingTopics fills in the response once the matching topics differ from the request's digest, or at MaxWaitMs.
func (h *Handlers) awaitMatchingTopics(ctx context.Context, r *messages.RegisterMirrorPatternsRequest, key core.MirrorKey, resp *messages.RegisterMirrorPatternsResponse) {
	ctx, cancel := h.Env.WithTimeout(ctx, time.Duration(r.MaxWaitMs)*time.Millisecond)
	defer cancel()
	for seen := (*image.Image)(nil); ; {
		step := patternPollStep
		if img := h.Cluster.Newest(); img != seen {
			seen, step = img, max(step, time.Duration(len(img.Topics))*patternRestPerTopic)
			if h.matchingTopics(img, key, resp); resp.Digest != r.Digest {
				return
			}
		}
		if h.Env.WaitFor(step, ctx.Done()) != shell.TimedOut {
			return
		}
	}
}

func (h *Handlers) matchingTopics(img *image.Image, key core.MirrorKey, resp *messages.RegisterMirrorPatternsResponse) {
	resp.Digest, resp.Unreadable, resp.Awaited = 0, 0, nil
	registered := img.PatternsOf(key)
	if registered.Released {
		resp.Digest++ // wakes the destination, which registers again
	}
	for id, t := range shell.Entries(h.Env, img.Topics) {
		action := registered.Selector.Select(t.Name)
		if action == pattern.Skip {
			continue
		}
		if !img.MayMirror(registered.Reader, t.Name) {
			if _, copied := img.Mirrors[id]; action == pattern.Sync && !copied {
				resp.Unreadable++
				resp.Digest += 2
			}
			continue
		}
		resp.Digest += int64(binary.BigEndian.Uint64(id[8:])) // ids are random, so their sum identifies the set
		if slices.Contains(img.Awaited(id), key) {
			resp.Awaited = append(resp.Awaited, messages.RegisterMirrorPatternsResponseTopic{TopicId: id, TopicName: t.Name})
		}
	}
}
