package controlapi

import (
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// confirmDeletions needs no permission, because a Metadata request also tells anyone whether a topic id exists.
func (h *Handlers) confirmDeletions(lookups [][16]byte, resp *messages.DescribeClusterMirrorsResponse, call *Call) {
	var cmd controller.ConfirmDeletions
	img := h.Cluster.Newest()
	restored := h.Witness.SuspectsRestore(img)
	for _, id := range lookups {
		if passesDeletionOn(img, id, restored) {
			resp.ConfirmedDeletions = append(resp.ConfirmedDeletions, id)
		} else {
			cmd.Topics = append(cmd.Topics, id)
		}
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(confirmed controller.DeletionsConfirmed, failed *shell.Failed) {
		if failed != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(perr.RequestTimedOut), text(failed.Text)
		}
		for _, id := range confirmed.Topics {
			resp.ConfirmedDeletions = append(resp.ConfirmedDeletions, id)
		}
		for _, t := range confirmed.Times {
			resp.DeletionTimes = append(resp.DeletionTimes, messages.DescribeClusterMirrorsResponseDeletionTime{TopicId: t.Topic, AtMs: t.AtMs, AgeMs: t.AgeMs})
		}
		call.Reply(resp)
	})
}

// passesDeletionOn reports whether a mirror of this cluster's copy may learn of the topic's deletion, which it does once
// that copy is moved aside. The topic of a copy in a backup may have been revived since.
func passesDeletionOn(img *image.Image, id core.TopicID, restored bool) bool {
	t, exists := img.Topic(id)
	return exists && img.Mirrors[id].Deleted && core.IsOldCopy(t.Name) && (!restored || !backupPassesNoDeletionOn)
}

// deletion asks for a topic's deletion. Once another cluster has taken a topic over, its deletion here ends only this copy.
func (h *Handlers) deletion(id core.TopicID) controller.DeleteTopic {
	img := h.Cluster.Newest()
	return controller.DeleteTopic{ID: id, AtWriter: img.Mirrors[id].Deleted || !img.Sync[id].Fence.Moved}
}

// discardOrphans deletes ORPHANED copies without making them writable. No writer has deleted those topics, so a mirror
// of this cluster gets no confirmation, and keeps its own copy as ORPHANED.
func (h *Handlers) discardOrphans(r *messages.StopMirrorTopicsRequest, d mirror.Description, call *Call) {
	orphans := map[string]core.TopicID{}
	for _, t := range d.Topics {
		if t.Phase == mirror.Orphaned {
			orphans[t.Name] = t.Topic
		}
	}
	resp := r.ResponseKind().(*messages.StopMirrorTopicsResponse)
	resp.Topics = make([]messages.StopMirrorTopicsResponseTopicResult, len(r.Topics))
	done := handler.Countdown(len(r.Topics), func() { call.Reply(resp) })
	for i, t := range r.Topics {
		finish := func(result controller.Done) {
			resp.Topics[i].TopicName, resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = t.TopicName, int16(result.Code), text(result.Text)
			done()
		}
		switch id, orphaned := orphans[t.TopicName]; {
		case !call.SeesCluster(access.Delete) && !call.May(access.Delete, access.Topic, t.TopicName):
			finish(controller.Done{Code: perr.TopicAuthorizationFailed, Text: fmt.Sprintf("removing the copy needs DELETE on topic %.300q", t.TopicName)})
		case !orphaned:
			finish(controller.Done{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf("mirror %s has no ORPHANED topic %.300q: see --describe", d.Mirror, t.TopicName)})
		default:
			h.askController(controller.DeleteTopic{ID: id}, finish)
		}
	}
}

func describeDeleted(copies []mirror.DeletedCopy) (list []messages.DescribeClusterMirrorsResponseDeletedTopic) {
	for _, c := range copies {
		list = append(list, messages.DescribeClusterMirrorsResponseDeletedTopic{
			TopicName: c.Name, SourceName: c.SourceName, TopicId: c.Topic, PartitionCount: c.Partitions, DeletedMs: c.DeletedMs,
		})
	}
	return list
}

// topicsNamed finds the topics that a stop or recovery asks for by name, the only way to reach the copy of a deleted one.
// Two topics share a name for a moment if the source replaces one before its copy exists.
func topicsNamed(d mirror.Description) map[string][]core.TopicID {
	byName := map[string][]core.TopicID{}
	for _, c := range d.Deleted {
		byName[c.Name] = []core.TopicID{c.Topic}
	}
	for _, t := range d.Topics {
		delete(byName, t.Name)
	}
	for _, t := range d.Topics {
		byName[t.Name] = append(byName[t.Name], t.Topic)
	}
	return byName
}

// withoutOwnDeletions keeps the patterns of a start from bringing back a topic that this cluster wrote and has deleted. The
// source may still have its copy, or the topic that it handed over. An operator who names the topic gets it back.
func (h *Handlers) withoutOwnDeletions(ctx context.Context, r *messages.AddTopicsToMirrorRequest, d mirror.Description, topics []mirror.StartTopic) ([]mirror.StartTopic, error) {
	var absent controller.ConfirmDeletions
	img := h.Cluster.Newest()
	for _, t := range topics {
		if img.Topics[t.Source.ID] == nil {
			absent.Topics = append(absent.Topics, t.Source.ID)
		}
	}
	describer, ok := h.Source.(MirrorDescriber)
	if !ok || len(absent.Topics) == 0 {
		return topics, nil
	}
	deleted, err := shell.Call(ctx, h.Env, h.Cluster.ToController(), absent)
	if err != nil || len(deleted.Topics) == 0 {
		return topics, err
	}
	remote, err := describer.DescribeMirrors(ctx, d.Config)
	if err != nil {
		return nil, err
	}
	_, follows := takeovers(remote.Mirrors)
	for _, m := range remote.Mirrors {
		for _, kept := range m.DeletedTopics {
			follows[kept.TopicId] = core.ClusterID(m.SourceClusterId)
		}
	}
	successors, leftovers := successorsOf(remote), map[core.TopicID]bool{}
	for _, id := range deleted.Topics {
		leftovers[id] = follows[id] == h.Cluster.ID() || successors[id] == h.Cluster.ID()
	}
	return slices.DeleteFunc(topics, func(t mirror.StartTopic) bool { return leftovers[t.Source.ID] && !namesTopic(r, t.Source.Name) }), nil
}
