package metasync

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

const (
	limitTimeout = time.Second
	// firstTakeoverEpoch is the lowest leader epoch of a topic that was mirrored here and then opened (D23).
	firstTakeoverEpoch = 1024
)

type limitRequest struct {
	ID        core.PartitionID
	HW        core.Offset
	Overrides map[string]string // the topic's own settings in the asking node's image
	Settings  map[string]string // the effective cleanupSettings at the asking node
}

type limitResponse struct {
	Limit   core.Offset
	Differs string // a setting that the controller resolves differently
}

// remoteLimits asks the controller, which alone knows whether the source has confirmed a topic's settings.
type remoteLimits struct {
	Options
	service *broker.Service[limitRequest, limitResponse]
	retryAt atomic.Int64 // mono ns; keeps a round over many partitions from waiting once for each
	warned  sync.Map     // names of settings
}

func (l *remoteLimits) ask(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset {
	c, topic := l.Cluster, img.Topics[id.Topic]
	// A topic that a mirror has left may be writable at two sites, and so have records that KeepListed holds.
	mirrors := img.Sync[id.Topic]
	left := len(mirrors.Released) > 0 || len(mirrors.Settled) > len(mirrors.Gates) || Of(c).cleanup.keepsListed(img, id.Topic, c.Env().Now())
	if !img.IsCopy(id.Topic) && topic.Partitions[0].LeaderEpoch < firstTakeoverEpoch && !left {
		return hw // it was never mirrored
	}
	if c.Now().Mono < l.retryAt.Load() {
		return core.Unknown
	}
	ctx, cancel := c.Env().WithTimeout(context.Background(), limitTimeout)
	defer cancel()
	resp, err := l.service.Call(ctx, c.Newest().Controller, limitRequest{id, hw, topic.Config, effectiveCleanup(c, img, topic)})
	if err != nil {
		l.retryAt.Store(c.Now().Mono + int64(limitTimeout))
		return core.Unknown
	}
	if resp.Differs != "" {
		if _, repeated := l.warned.LoadOrStore(resp.Differs, true); !repeated {
			l.Log.Warn("a mirrored topic is not compacted here, because this node and the controller have different defaults; give all nodes the same",
				"topic", topic.Name, "setting", resp.Differs)
		}
	}
	return resp.Limit
}

func effectiveCleanup(c *broker.Cluster, img *image.Image, t *image.Topic) map[string]string {
	layers, settings := c.Brokers()[0].Layers(img, t), map[string]string{}
	for _, name := range cleanupSettings {
		settings[name] = layers.Effective(name)
	}
	return settings
}

func (n *Node) serveLimit(_ core.ReplicaID, req limitRequest, reply func(limitResponse, error)) {
	if s := n.Service(); s.store.loaded() && s.ctx.Err() == nil {
		reply(s.limitFor(req), nil)
	} else {
		reply(limitResponse{}, errNotRunning)
	}
}

// limitFor refuses a node that would clean a copy with other settings than those confirmed: its image may lag, or it
// may have other defaults.
func (s *Service) limitFor(req limitRequest) limitResponse {
	limit := s.CleanLimit(s.Cluster.Newest(), req.ID, req.HW)
	img := s.Cluster.Newest() // read afterwards, so it is at least as new as the confirmation
	topic, known := img.Topic(req.ID.Topic)
	if !known || !maps.Equal(topic.Config, req.Overrides) && confirmedSettingsOnEveryNode {
		return limitResponse{Limit: core.Unknown}
	}
	confirmed := effectiveCleanup(s.Cluster, img, topic)
	for _, name := range cleanupSettings {
		if img.IsCopy(topic.ID) && req.Settings[name] != confirmed[name] && confirmedSettingsOnEveryNode {
			return limitResponse{Limit: core.Unknown, Differs: name}
		}
	}
	return limitResponse{Limit: limit}
}
