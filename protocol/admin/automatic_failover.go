package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

// AutomaticFailover is what one site knows of its pair.
type AutomaticFailover struct {
	// Mirror is the site's --failover-mirror. It is empty without that flag, or if the client may not describe the mirror.
	Mirror string `json:"mirror"`
	// Witness is set if the site has --witness-etcd. Otherwise the fields below are zero.
	Witness bool `json:"witness"`
	// Ready is set if writes would resume without an operator after the loss of either site. Otherwise Reason says why not.
	Ready  bool   `json:"ready"`
	Reason string `json:"reason"`
	Peer   string `json:"peer"` // the other site; empty if this one lacks the mirror
	// Source is the site that the other one mirrors. It is empty if there is none, or if that is unknown.
	Source    string `json:"source"`
	TimeoutMs int64  `json:"timeoutMs"`
	// Clash is set if the reason is that another running site uses this pair's names.
	Clash bool `json:"clash,omitempty"`

	oldEntry bool // the site has a new mirror, and does not write to the witness yet
}

// AutomaticFailover asks the site's controller whether the pair is ready.
func (c *Client) AutomaticFailover(ctx context.Context) (AutomaticFailover, error) {
	res, err := ask[*messages.DescribeClusterMirrorsResponse](ctx, c, &messages.DescribeClusterMirrorsRequest{FailoverOnly: true})
	if err != nil {
		return AutomaticFailover{}, err
	}
	return automaticFailoverOf(res), refusal(res.ErrorCode, res.ErrorMessage)
}

func automaticFailoverOf(res *messages.DescribeClusterMirrorsResponse) AutomaticFailover {
	f := res.Failover
	if f == nil {
		return AutomaticFailover{}
	}
	return AutomaticFailover{Mirror: f.MirrorName, Witness: f.Witness, Ready: f.Ready, Reason: f.Reason, Peer: f.PeerClusterId,
		Source: f.SourceClusterId, TimeoutMs: f.TimeoutMs, Clash: f.Clash, oldEntry: f.OldEntry}
}

// settingsWait delays a rejoin until the new source has read the old one's cleanup settings.
// Afterwards the old source has those of the new one, and only an operator could end the suspension of cleanup.
type settingsWait struct {
	now   func() time.Time // nil: the real clock
	began time.Time
}

// MaxSettingsWait is how long a rejoin waits while AwaitsSettings holds. It outlasts a read that hangs on a dead connection.
const MaxSettingsWait = 40 * time.Second

// secondWriterWait replaces MaxSettingsWait while the old source acknowledges writes, all of which it will have to give up.
const secondWriterWait = time.Second

// pending is called once per poll, with the topics that are to follow the new source in a step.
func (w *settingsWait) pending(ctx context.Context, source *siteState, step FailbackStep, topics []plannedTopic) (bool, error) {
	// Only a failover leaves a mirror reading the settings of its former source, and only of topics that are still there.
	awaited, limit, tookOverBy := map[string]bool{}, MaxSettingsWait, source.name
	for _, t := range topics {
		if t.home.id == t.away.id && !mirroring(t.follower(step).record) && t.takeover() != nil && t.takeover().Verb == "failover" {
			awaited[t.name], tookOverBy = true, cmp.Or(source.held[t.name].mirror, tookOverBy)
			if old := t.follower(step); old.Holds == standing.HoldsWritable && !old.Gated {
				limit = secondWriterWait
			}
		}
	}
	if len(awaited) == 0 {
		return false, nil
	}
	if w.now == nil {
		w.now = time.Now
	}
	if w.began.IsZero() {
		w.began = w.now()
	}
	waited := w.now().Sub(w.began)
	if waited > limit {
		return false, nil
	}
	sync, err := ask[*messages.DescribeMirrorMetadataResponse](ctx, source.client, &messages.DescribeMirrorMetadataRequest{MirrorName: tookOverBy})
	if err == nil {
		err = refusal(sync.ErrorCode, sync.ErrorMessage)
	}
	if err != nil {
		return false, err
	}
	sync.Warnings = slices.DeleteFunc(sync.Warnings, func(w messages.DescribeMirrorMetadataResponseWarning) bool { return !awaited[w.Topic] })
	return AwaitsSettings(sync, waited), nil
}

// AwaitsSettings reports whether a cluster has suspended its cleanup after a failover, and has not read the settings of
// its former source within the given time.
func AwaitsSettings(sync *messages.DescribeMirrorMetadataResponse, within time.Duration) bool {
	return slices.ContainsFunc(sync.Warnings, func(w messages.DescribeMirrorMetadataResponseWarning) bool { return w.CleanupSuspended }) &&
		!slices.ContainsFunc(sync.Tasks, func(task messages.DescribeMirrorMetadataResponseTask) bool {
			return task.Name == "topic_settings" && task.LastSuccessAgeMs >= 0 && task.LastSuccessAgeMs < within.Milliseconds()
		})
}

// SyncStart returns the request that starts topics as SYNC by name. Patterns that the caller adds become SYNC too.
func SyncStart(mirror string, topics []string) *messages.AddTopicsToMirrorRequest {
	req := &messages.AddTopicsToMirrorRequest{Version: 1, MirrorName: mirror, MirrorType: Sync, TimeoutMs: 30000}
	for _, name := range topics {
		req.Topics = append(req.Topics, messages.AddTopicsToMirrorRequestTopicState{TopicName: name, MirrorType: Sync})
	}
	return req
}
