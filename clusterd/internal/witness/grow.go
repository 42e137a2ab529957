package witness

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const growTimeoutMs = 10_000

// growPeer has the other site add the partitions that were added here before the takeover and never reached it. A topic
// cannot lose partitions, so it could not rejoin otherwise (V12).
func (t *term) growPeer(ctx context.Context, config map[string]string, remote []messages.DescribeClusterMirrorsResponseMirror, start *messages.AddTopicsToMirrorRequest) error {
	img, starting := t.Site.Newest(), map[string]bool{}
	for _, topic := range start.Topics {
		starting[topic.TopicName] = true
	}
	request := &kmsg.CreatePartitionsRequest{TimeoutMillis: growTimeoutMs}
	for _, m := range remote {
		for _, taken := range m.Topics {
			own, exists := img.Topic(taken.TopicId)
			if exists && m.MirrorName == string(t.Mirror) && starting[own.Name] && len(own.Partitions) > len(taken.Partitions) {
				request.Topics = append(request.Topics, kmsg.CreatePartitionsRequestTopic{Topic: own.Name, Count: int32(len(own.Partitions))})
			}
		}
	}
	if len(request.Topics) == 0 {
		return nil
	}
	response, err := t.Admin.AskPeer(ctx, config, request)
	if err != nil {
		return fmt.Errorf("the other site has not added partitions: %w", err)
	}
	for _, topic := range response.(*kmsg.CreatePartitionsResponse).Topics {
		switch perr.Code(topic.ErrorCode) {
		case perr.None:
			t.Log.Info("the other site has added the partitions that only this one had", "mirror", string(t.Mirror), "topic", topic.Topic)
		case perr.InvalidPartitions: // it has added enough since the takeover
		default:
			err = cmp.Or(err, fmt.Errorf("the other site has not added partitions to topic %q: %w", topic.Topic, admin.Refusal(topic.ErrorCode, topic.ErrorMessage)))
		}
	}
	return err
}
