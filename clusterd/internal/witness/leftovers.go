package witness

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

// keepMovingLeftovers has the mirror move aside what this site kept from its time as the writer (C17).
func (t *term) keepMovingLeftovers() {
	var scanned *image.Image
	var found leftovers
	for t.env.WaitFor(period(t.currentTimeout()), t.ctx.Done()) == shell.TimedOut {
		var status Status
		var peerWrites bool
		t.locked(func() { status, peerWrites = t.status, !t.peerAloneSince.IsZero() })
		if !peerWrites || status.Peer == "" || status.Source == t.Site.ID() {
			continue
		}
		if img := t.Site.Newest(); img != scanned {
			scanned, found = img, findLeftovers(img, core.MirrorKey{Cluster: status.Peer, Mirror: t.Mirror})
		}
		due := found
		if status.Source == "" {
			// The record of an older takeover of such a topic can be all that keeps this site from following. The mirror checks that.
			due.unopened = nil
		}
		if len(due.handedOver)+len(due.unopened) == 0 {
			continue
		}
		if _, err := t.moveLeftovers(due); err != nil {
			t.Log.Debug("leftover topics were not moved aside, which is retried", "mirror", string(t.Mirror), "error", err)
		}
	}
}

// leftovers are the topics of a standby that are not copies, although they belong to the pair. Each list is sorted by name.
type leftovers struct {
	// handedOver topics were taken over by the other site, or still wait for it, so it has had all their acknowledged records.
	handedOver []mirror.Leftover
	// unopened topics have been waiting for the other site since they were created.
	unopened []mirror.Leftover
}

// LeftoverOf returns a writable topic as a leftover, and whether a mirror that isPeer accepts has taken it over or still gates it.
func LeftoverOf(img *image.Image, id core.TopicID, isPeer func(core.MirrorKey) bool) (_ mirror.Leftover, writable, handedOver bool) {
	topic, exists := img.Topic(id)
	if !exists || len(topic.Partitions) == 0 || orders.Role(img, id) != partition.Writable {
		return mirror.Leftover{}, false, false
	}
	sync := img.Sync[id]
	handedOver = sync.Fence.Moved && isPeer(sync.Fence.By) || slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return isPeer(g.Key) })
	return mirror.Leftover{Topic: id, Name: topic.Name, Partitions: int32(len(topic.Partitions)), Epoch: topic.Partitions[0].LeaderEpoch}, true, handedOver
}

func findLeftovers(img *image.Image, peer core.MirrorKey) (found leftovers) {
	for id := range img.Topics {
		switch l, writable, handedOver := LeftoverOf(img, id, func(key core.MirrorKey) bool { return key == peer }); {
		case handedOver:
			found.handedOver = append(found.handedOver, l)
		case writable && slices.Contains(img.Awaited(id), peer):
			found.unopened = append(found.unopened, l)
		}
	}
	byName := func(a, b mirror.Leftover) int { return strings.Compare(a.Name, b.Name) }
	slices.SortFunc(found.handedOver, byName)
	slices.SortFunc(found.unopened, byName)
	return found
}

// MoveLeftoversFirst moves aside the topics that the writer has deleted, and says why a switchover must then be repeated,
// or returns "". They would become writable again, and may hide new topics of the same name. The background check may not
// have run yet, and needs the witness. It also refuses a restored site that has only partly become the standby (V21).
func (s *Service) MoveLeftoversFirst(key core.MirrorKey) string {
	outdated := s.topicsFromBackup(s.IsBehind())
	if status, _ := s.Status(); !status.LostChanges && followedTopicIsCurrent {
		outdated = slices.DeleteFunc(outdated, func(t *image.Topic) bool { return s.isFollowed(t, key) })
	}
	if len(outdated) > 0 && partialRejoinTakesNoWrites {
		return fmt.Sprintf("cluster %s was restored, and its topic %q %s: first run clusterctl mirrors --pair --writer %s",
			s.Site.ID(), outdated[0].Name, standing.RestoredDestination, wire.ShellQuote(string(key.Cluster)))
	}
	if !switchoverWaitsForLeftovers {
		return ""
	}
	t, found := s.current(), leftovers{handedOver: findLeftovers(s.Site.Newest(), key).handedOver}
	if t == nil || len(found.handedOver) == 0 {
		return ""
	}
	moved, err := t.moveLeftovers(found)
	switch {
	case err != nil:
		return fmt.Sprintf("cannot ask cluster %s whether it has deleted topic %q (%v): repeat the command", key.Cluster, found.handedOver[0].Name, err)
	case len(moved) > 0:
		return fmt.Sprintf("cluster %s has deleted topic %q, and the copy here has only now been moved aside: repeat the command when clusterctl status shows PROTECTED",
			key.Cluster, moved[0].Name)
	}
	return ""
}

func (t *term) moveLeftovers(found leftovers) ([]mirror.TopicResult, error) {
	ctx, cancel := t.env.WithTimeout(t.ctx, actTimeout)
	defer cancel()
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
	if err != nil || isIdle(own.Mirror) { // an idle mirror moves nothing
		return nil, err
	}
	deleted, err := t.Admin.AskPeer.Deleted(ctx, own.Mirror.Config, slices.Concat(found.handedOver, found.unopened))
	if err != nil {
		return nil, err
	}
	unknown, err := t.Admin.AskPeer.unknown(ctx, own.Mirror.Config, slices.DeleteFunc(slices.Clone(found.unopened), func(l mirror.Leftover) bool { return slices.Contains(deleted, l) }))
	if err != nil || len(deleted)+len(unknown) == 0 {
		return nil, err
	}
	moved, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.MoveLeftovers{Topics: slices.Concat(deleted, unknown)})
	for _, topic := range moved.Topics {
		t.Log.Info("a topic that the other site lacks, or has created anew, was moved aside", "mirror", string(t.Mirror),
			"topic", topic.Name, "copy", core.OldCopyName(topic.Name, topic.Topic))
	}
	return moved.Topics, err
}

// Deleted returns the topics whose deletion the other site confirms. One that it merely lacks may have been lost there.
func (ask Asker) Deleted(ctx context.Context, config map[string]string, topics []mirror.Leftover) (deleted []mirror.Leftover, _ error) {
	var ids [][16]byte
	for _, l := range topics {
		ids = append(ids, l.Topic)
	}
	confirmed, err := ask.client(config).ConfirmDeletions(ctx, ids)
	for _, l := range topics {
		if slices.Contains(confirmed, [16]byte(l.Topic)) {
			deleted = append(deleted, l)
		}
	}
	return deleted, err
}

// unknown returns the topics whose ids the other site does not know. It can have a topic that is still unopened here: one
// that it took over as an addition (V43), or that opened after the backup from which this site was restored.
func (ask Asker) unknown(ctx context.Context, config map[string]string, topics []mirror.Leftover) (unknown []mirror.Leftover, _ error) {
	if len(topics) == 0 {
		return nil, nil
	}
	request := &kmsg.MetadataRequest{Version: 12} // the first that takes ids
	for _, l := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{TopicID: l.Topic})
	}
	response, err := request.RequestWith(ctx, peerRequestor{ask, config})
	if err != nil {
		return nil, err
	}
	for _, l := range topics {
		if slices.ContainsFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return t.TopicID == l.Topic && perr.Code(t.ErrorCode) == perr.UnknownTopicId
		}) {
			unknown = append(unknown, l)
		}
	}
	return unknown, nil
}

// leftBehind says why a takeover would not bring the writes back: such a topic refuses them, or closes the service listener.
func leftBehind(img *image.Image, peer core.MirrorKey) string {
	found := findLeftovers(img, peer).handedOver
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("topic %q is left from the time when it took the writes, and is not a copy of cluster %s: "+
		"if this lasts, run clusterctl mirrors --pair, or save its records and delete it", found[0].Name, peer.Cluster)
}

// notACopy adds the topics that are still writable at a restored site. A takeover ends the refusal of their writes,
// and they lack what the other site has acknowledged since the backup (V21).
func (l *loop) notACopy() string {
	if topics := l.topicsFromBackup(l.history.Behind); l.leftBehind == "" && len(topics) > 0 {
		return fmt.Sprintf("topic %q comes from its backup and is not a copy yet: run clusterctl mirrors --pair", topics[0].Name)
	}
	if l.leftBehind == "" && l.closingCopy != "" {
		return fmt.Sprintf("it copies %s, so its service listener would stay closed: run clusterctl mirrors --pair", l.closingCopy)
	}
	return l.leftBehind
}

// topicsFromBackup returns the topics of the pair that are still writable at a site which is behind, sorted by name.
func (s *Service) topicsFromBackup(behind bool) (topics []*image.Topic) {
	if !behind {
		return nil
	}
	img := s.Site.Newest()
	for id, topic := range img.Topics {
		if orders.WritesAlone(img, id, s.Mirror) || s.gates(img, id) {
			topics = append(topics, topic)
		}
	}
	slices.SortFunc(topics, func(a, b *image.Topic) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

// isFollowed reports whether a topic waits for the other site, which has confirmed all its logs since the restore.
func (s *Service) isFollowed(t *image.Topic, key core.MirrorKey) bool {
	for i := range t.Partitions {
		if !s.isArmed(core.PartitionID{Topic: t.ID, Index: int32(i)}, key) {
			return false
		}
	}
	return !orders.WritesAlone(s.Site.Newest(), t.ID, s.Mirror)
}
