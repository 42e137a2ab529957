package admin

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// takeoverLog notes the requests that close or open a topic, and gives the first kind a code.
type takeoverLog struct {
	keys *[]int16
	code perr.Code
}

func (l takeoverLog) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	switch request.Key() {
	case int16(kmsg.ApiVersions):
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: messages.KeySupersedeMirrorTopics}}}, nil
	case messages.KeySupersedeMirrorTopics:
		*l.keys = append(*l.keys, request.Key())
		return &messages.SupersedeMirrorTopicsResponse{ErrorCode: int16(l.code)}, nil
	case messages.KeyStopMirrorTopics:
		*l.keys = append(*l.keys, request.Key())
	}
	return request.ResponseKind(), nil
}

func TestChosenWriterTakesOverOnlyAfterTheOtherSiteHasClosed(t *testing.T) { // C8
	closes, opens := int16(messages.KeySupersedeMirrorTopics), int16(messages.KeyStopMirrorTopics)
	for code, want := range map[perr.Code][]int16{
		perr.None:                       {closes, opens},
		perr.ClusterAuthorizationFailed: {closes, opens}, // as from an older release
		perr.CoordinatorNotAvailable:    {closes},
	} {
		var keys []int16
		east, west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn(phaseDiverged, "")}}, testSite{orders: true, mirror: &describedMirror{}}
		p := plan{home: east.state("east", "west"), away: west.state("west", "east")}
		p.home.client, p.away.client = Over(takeoverLog{&keys, code}, nil), Over(takeoverLog{&keys, code}, nil)
		p.topics = []plannedTopic{planTopic("orders", p.home, p.away)}
		r := pairRun{Witness: true, Writer: "east", configured: map[string]bool{"east": true}, mover: mover{accepted: map[string]FailbackStep{}}}
		if _, err := r.resolve(t.Context(), p); !slices.Equal(keys, want) {
			t.Errorf("the other site responds %s, and the requests are %v: %v", code.Name(), keys, err)
		}
	}
}
