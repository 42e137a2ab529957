package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DeletedCopy is the copy of a topic whose deletion the source has confirmed.
type DeletedCopy = messages.DescribeClusterMirrorsResponseDeletedTopic

// ConfirmDeletions returns the topics that the cluster remembers deleting while it took their writes. A cluster that
// runs an older release confirms none.
func (c *Client) ConfirmDeletions(ctx context.Context, ids [][16]byte) ([][16]byte, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	res, err := ask[*messages.DescribeClusterMirrorsResponse](ctx, c, &messages.DescribeClusterMirrorsRequest{DeletionLookups: ids})
	if err != nil {
		return nil, err
	}
	return res.ConfirmedDeletions, refusal(res.ErrorCode, res.ErrorMessage)
}

// withoutUndone returns the confirmed deletions of a site, except those that it has undone. It copied such a topic again
// from the other site, and was then restored to a time before that. The other site may have acknowledged records since.
func (s *siteState) withoutUndone(deleted [][16]byte, other *siteState) [][16]byte {
	registrations, handedOver := map[[16]byte][]sourceRegistration{}, map[[16]byte]bool{}
	for _, t := range other.Sources {
		registrations[t.TopicId], handedOver[t.TopicId] = t.Registrations, t.SuccessorCluster != ""
	}
	for _, m := range s.Mirrors {
		for _, own := range m.OwnDeletions {
			if slices.ContainsFunc(registrations[own.TopicId], func(r sourceRegistration) bool {
				// The site's last number was that of its takeover. If that never arrived, a new mirror can register under it.
				newer := r.Generation > own.Generation || r.Generation == own.Generation && !handedOver[own.TopicId]
				// The numbers start again if both sites have forgotten them, but each new copy has another incarnation.
				anotherCopy := own.DataIncarnation != [16]byte{} && r.DataIncarnation != [16]byte{} && r.DataIncarnation != own.DataIncarnation
				return r.Registered && r.ClusterId == s.cluster && r.MirrorName == m.MirrorName && (newer || anotherCopy)
			}) {
				deleted = slices.DeleteFunc(deleted, func(id [16]byte) bool { return id == own.TopicId })
			}
		}
	}
	return deleted
}

// PruneDeleted deletes copies that Describe has listed under DeletedTopics. They are addressed by id, so a new topic
// that has taken the name of one is safe. A copy that is already gone counts as deleted.
func (c *Client) PruneDeleted(ctx context.Context, copies []DeletedCopy) ([]TopicResult, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	for _, kept := range copies {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: kept.TopicId})
	}
	res, err := ask[*kmsg.DeleteTopicsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	results := make([]TopicResult, len(copies))
	for i, kept := range copies {
		results[i].Topic = kept.TopicName
		switch at := slices.IndexFunc(res.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool { return t.TopicID == kept.TopicId }); {
		case at < 0:
			results[i].Err = fmt.Errorf("the response to DeleteTopics does not mention topic %q", kept.TopicName)
		case perr.Code(res.Topics[at].ErrorCode) != perr.UnknownTopicId:
			results[i].Err = refusal(res.Topics[at].ErrorCode, res.Topics[at].ErrorMessage)
		}
	}
	return results, nil
}
