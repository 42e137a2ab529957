package parity

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/perr"
)

func TestOnlyIDsAndOrderAreIgnored(t *testing.T) {
	response := func(topics ...kmsg.MetadataResponseTopic) *kmsg.MetadataResponse {
		return &kmsg.MetadataResponse{Topics: topics}
	}
	a, b := kmsg.MetadataResponseTopic{Topic: new("a")}, kmsg.MetadataResponseTopic{Topic: new("b")}
	otherID, missing, leaderless := b, b, b
	otherID.TopicID[0], missing.ErrorCode, leaderless.ErrorCode = 1, int16(perr.UnknownTopicOrPartition), int16(perr.LeaderNotAvailable)
	if got, want := show(response(otherID, a)), show(response(a, b)); got != want {
		t.Errorf("%s differs from %s", got, want)
	}
	if got := show(response(a, missing)); got == show(response(a, b)) {
		t.Errorf("%s lacks the error", got)
	}
	if hasRetriable(reflect.ValueOf(response(a, missing))) || !hasRetriable(reflect.ValueOf(response(a, leaderless))) {
		t.Error("a missing leader must be retried, and a missing topic compared")
	}
}

func TestRanksSkipGaps(t *testing.T) {
	p := partition{"a", 0}
	s := &session{offsets: map[partition][]int64{p: {1, 2, 5}}}
	for offset, want := range map[int64]int64{-1: -1, 0: 0, 1: 0, 3: 2, 5: 2, 7: 3} {
		got := offset
		if s.rank(p, &got); got != want {
			t.Errorf("offset %d has rank %d, want %d", offset, got, want)
		}
	}
}
