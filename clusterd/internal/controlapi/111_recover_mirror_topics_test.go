package controlapi

import (
	"context"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
)

type silentSource struct{ Source }

func (silentSource) DescribeMirrors(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
	return nil, context.DeadlineExceeded
}

func TestRecordsAreNotGivenUpForASourceThatCannotBeChecked(t *testing.T) {
	h := Handlers{Source: silentSource{}}
	for phase, refused := range map[mirror.Phase]bool{mirror.Diverged: true, mirror.Failed: false} {
		d := mirror.Description{SourceCluster: "east", Topics: []mirror.TopicDescription{{Topic: core.TopicID{1}, Name: "orders", Phase: phase}}}
		why := h.refuseLoop(t.Context(), d, mirror.RecoverTopics{AcceptSource: true, Topics: []core.TopicID{{1}}})
		if strings.Contains(why, "cannot check that cluster east") != refused {
			t.Errorf("%s: %q", phase, why)
		}
	}
}
