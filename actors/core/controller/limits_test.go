package controller

import (
	"fmt"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func TestDefaultLimitsAllow200000Partitions(t *testing.T) {
	s := newState()
	s.brokers[1] = BrokerRecord{Broker: 1, Live: true}
	limits := Limits{Topics: Layers{}.Number(MaxTopicsSetting), Partitions: Layers{}.Number(MaxPartitionsSetting)}
	for i := range 2001 {
		out := s.createTopic(CreateTopic{Fresh: core.TopicID{1, byte(i), byte(i >> 8)}, Name: fmt.Sprint("t", i), Partitions: 100, Replication: 1, Limits: limits})
		want := perr.None
		if i == 2000 {
			want = perr.PolicyViolation
		}
		if got := find[CreatedTopic](t, out.Late); got.Code != want {
			t.Fatalf("topic %d: %v %s", i, got.Code, got.Text)
		}
		for _, event := range out.Events {
			apply(s, event)
		}
	}
}
