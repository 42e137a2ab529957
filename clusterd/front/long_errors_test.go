package front

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/perr"
)

// An error quotes the value that it refuses, and a value may already be as long as a string can be.
func TestAnErrorAboutTheLongestValueReachesTheClient(t *testing.T) {
	h := newHouse(t, 1)
	h.create("t", 1, 1, nil)
	value := strings.Repeat("v", math.MaxInt16)
	for _, version := range []int16{0, 1} {
		alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "compression.type", Value: &value}}}}}
		got := h.raw(1, alter, version).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		if perr.Code(got.ErrorCode) != perr.InvalidConfig || !strings.Contains(*got.ErrorMessage, "use one of") {
			t.Errorf("IncrementalAlterConfigs v%d: %s, %.100q", version, perr.Code(got.ErrorCode), *got.ErrorMessage)
		}
	}
	for _, version := range []int16{4, 7} {
		create := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "u", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "compression.type", Value: &value}}}}}
		got := h.raw(1, create, version).(*kmsg.CreateTopicsResponse).Topics[0]
		if perr.Code(got.ErrorCode) != perr.InvalidConfig || !strings.Contains(*got.ErrorMessage, "use one of") || len(*got.ErrorMessage) > math.MaxInt16 {
			t.Errorf("CreateTopics v%d: %s, %d bytes: %.100q", version, perr.Code(got.ErrorCode), len(*got.ErrorMessage), *got.ErrorMessage)
		}
	}
}
