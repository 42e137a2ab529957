package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/outage"
	"lockstep/protocol/admin"
	"lockstep/protocol/standing"
)

// describeWait bounds how long /health/mirrors waits for one mirror.
const describeWait = time.Second

// mirrorsHealth is the body of GET /health/mirrors. Topics that are as wanted are not listed.
type mirrorsHealth struct {
	// Verdict and Standing are those of /v1/status. They cover the whole site, and Healthy only its copies.
	Verdict admin.Protection `json:"verdict"`
	admin.Standing

	Healthy bool          `json:"healthy"`
	Sync    int           `json:"sync"` // topics that are SYNC, complete and confirmed now
	Topics  []unprotected `json:"topics"`
	// PatternGaps are matching source topics that are not protected. They do not affect Healthy.
	PatternGaps []unprotected `json:"patternGaps,omitempty"`
	// FullVolumes are the brokers that are out of disk space. They affect Healthy only by blocking a SYNC topic.
	FullVolumes []core.ReplicaID `json:"fullVolumes,omitempty"`
	// FailingTasks are the metadata tasks that cannot copy everything. They do not affect Healthy, which is about records.
	FailingTasks []failingTask `json:"failingTasks,omitempty"`
}

// unprotected is one topic that should be SYNC and is not known to be so now. Topic is empty when the
// whole mirror does not answer.
type unprotected struct {
	Mirror string `json:"mirror"`
	Topic  string `json:"topic"`
	State  string `json:"state"`
	Reason string `json:"reason"`
}

// mirrors answers 200 while every topic that an operator wants SYNC is SYNC and confirmed, else 503. It
// is about protection, not about this process: orchestrators restart on /livez, never on this.
func (h *httpServer) mirrors(w http.ResponseWriter, _ *http.Request) {
	// Both wait for the same actors, so one that hangs delays the response only once.
	described := make(chan mirrorsHealth, 1)
	go func() { described <- h.health() }()
	verdict, summary := h.console.Standing()
	all := <-described
	all.Verdict, all.Standing = verdict, summary
	w.Header().Set("Content-Type", "application/json")
	if !all.Healthy {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if err := json.NewEncoder(w).Encode(all); err != nil {
		h.daemon.log.Debug("cannot write the HTTP response", "err", err)
	}
}

func (h *httpServer) health() mirrorsHealth {
	all := mirrorsHealth{Topics: []unprotected{}, FullVolumes: h.daemon.cluster.FullVolumes(), FailingTasks: h.daemon.failingTasks()}
	for _, name := range h.daemon.cluster.Mirrors() {
		m, reason := h.describe(name)
		if reason != "" {
			all.Topics = append(all.Topics, unprotected{Mirror: string(name), State: "UNKNOWN", Reason: reason})
			continue
		}
		if !m.Exists {
			continue
		}
		if len(m.Patterns.Patterns(pattern.Sync)) > 0 {
			for _, gap := range m.Patterns.Gaps {
				all.PatternGaps = append(all.PatternGaps, unprotected{Mirror: string(name), State: "NOT GATED", Reason: gap})
			}
		}
		for _, t := range m.Topics {
			reason, wanted := missing(t)
			reason = cmp.Or(h.daemon.fullVolumeReason(t.Topic), outage.Of(h.daemon.cluster.Newest(), t.Topic).Explain(h.daemon.cluster.ID()), reason)
			switch {
			case !wanted:
			case reason == "":
				all.Sync++
			default:
				all.Topics = append(all.Topics, unprotected{Mirror: string(name), Topic: t.Name, State: t.State, Reason: reason})
			}
		}
	}
	all.Healthy = len(all.Topics) == 0
	return all
}

// missing says why a topic that should be SYNC is not known to be so, "" if it is. Topics that nobody
// wants SYNC, and those that were stopped, are not wanted.
func missing(t mirror.TopicDescription) (reason string, wanted bool) {
	switch cause := standing.Of(t.Copy()); {
	case t.Desired != mirror.TypeSync || cause == standing.Stopping:
		return "", false
	case cause == standing.Protected:
		return "", true
	case cause == standing.Paused:
		return "mirroring is paused: run --resume", true
	case cause == standing.Unproven:
		return "UNPROVEN: a site runs with --durability os, or implements only the draft KIP", true
	case t.Phase == mirror.Sync:
		return cmp.Or(t.ErrorMessage, "the source has not confirmed every partition within the claim lease"), true
	case t.Recovery:
		return cmp.Or(t.ErrorMessage, "released or demoted, returning to SYNC"), true
	default:
		return cmp.Or(t.ErrorMessage, "not yet registered and armed at the source"), true
	}
}

func (h *httpServer) describe(name core.MirrorName) (m mirror.Description, reason string) {
	ctx, cancel := h.daemon.cluster.Env().WithTimeout(context.Background(), describeWait)
	defer cancel()
	c := h.daemon.cluster
	described, err := shell.Call(ctx, c.Env(), c.ToMirror(name), mirror.Describe{})
	if errors.Is(err, context.DeadlineExceeded) {
		return m, "the mirror did not respond within " + describeWait.String()
	} else if err != nil {
		return m, err.Error()
	}
	return described.Mirror, ""
}
