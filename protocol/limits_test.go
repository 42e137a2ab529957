package protocol

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

func TestRequestsAboutManyTopicsOfTheLongestNameAreAccepted(t *testing.T) {
	const maxTopics = 20_000 // the default of lockstep.max.topics
	start, stop, configs := messages.NewPtrAddTopicsToMirrorRequest(), messages.NewPtrStopMirrorTopicsRequest(), kmsg.NewPtrDescribeConfigsRequest()
	for i := range maxTopics {
		name := fmt.Sprintf("%0249d", i)
		start.Topics = append(start.Topics, messages.AddTopicsToMirrorRequestTopicState{TopicName: name})
		stop.Topics = append(stop.Topics, messages.StopMirrorTopicsRequestTopicState{TopicName: name})
		if i < TopicsPerRequest {
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceName: name})
		}
	}
	for _, req := range []kmsg.Request{start, stop, configs} {
		req.SetVersion(req.MaxVersion())
		header, body, err := ParseHeader(AppendRequest(nil, 1, nil, req)[4:])
		if err == nil {
			_, err = DecodeRequest(header, body)
		}
		if err != nil {
			t.Errorf("%T: %v", req, err)
		}
	}
}
