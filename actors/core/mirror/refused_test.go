package mirror

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func TestRefusedCopyResumesWhenThereIsRoom(t *testing.T) {
	d := newSite(t)
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	d.do(StartTopics{Topics: []StartTopic{startOf(TypeSync)}})
	refusal := LocalTopicAnswered{Topic: topicA, Code: perr.PolicyViolation}
	d.do(refusal)
	d.restart()
	last[CreateLocalTopic](t, d.tick(refusalRetryNs+tickNs))
	journaled := len(d.journal)
	d.do(refusal)
	if d.phase(Failed); len(d.journal) != journaled {
		t.Fatal("a repeated refusal was journaled")
	}
	last[CreateLocalTopic](t, d.tick(refusalRetryNs+tickNs))
	if order := last[FetchTopic](t, d.do(LocalTopicAnswered{Topic: topicA})); order.Mode == FetchOff {
		t.Fatal("the copy is not fetched")
	}
	d.phase(CatchingUp)
	for _, want := range []perr.Code{perr.None, perr.InvalidClusterMirrorState} {
		if got := last[TopicsAnswered](t, d.do(RecoverTopics{Topics: []core.TopicID{topicA}})).Topics[0]; got.Code != want {
			t.Errorf("--recover gives %+v, want %s", got, want)
		}
	}
}

func TestRefusedPartitionsResumeWhenThereIsRoom(t *testing.T) {
	d := synced(t)
	d.do(ReportPartitions{Topic: topicA, Count: partitions + 1})
	refusal := LocalTopicGrown{Topic: topicA, Count: partitions + 1, Code: perr.PolicyViolation}
	d.do(refusal)
	last[GrowLocalTopic](t, d.tick(refusalRetryNs+tickNs))
	journaled := len(d.journal)
	d.do(refusal)
	if d.phase(Failed); len(d.journal) != journaled {
		t.Fatal("a repeated refusal was journaled")
	}
	d.do(LocalTopicGrown{Topic: topicA, Count: partitions + 1})
	d.phase(CatchingUp)
}
