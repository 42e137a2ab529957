package control

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
)

func TestRaisesBehindAFailedBatchFormTheNextOne(t *testing.T) {
	var sizes []int
	var respond func(any)
	to := shell.Route[controller.Command]{System: &shell.System{}, Send: func(_ core.RequestID, cmd controller.Command, reply func(any)) {
		sizes, respond = append(sizes, len(cmd.(controller.RaiseEpochs).Partitions)), reply
	}}
	var b epochBatcher
	var got [3]core.LeaderEpoch
	for i := range got {
		b.raise(to, controller.MinEpoch{}, func(a controller.EpochRaised, failed *shell.Failed) {
			if got[i] = a.Epoch; failed != nil {
				got[i] = core.NoEpoch
			}
		})
	}
	respond(shell.Failed{})
	respond(controller.EpochsRaised{Results: []controller.EpochRaised{{Epoch: 7}, {Epoch: 8}}})
	if !slices.Equal(sizes, []int{1, 2}) || got != [3]core.LeaderEpoch{core.NoEpoch, 7, 8} || b.inFlight {
		t.Fatalf("batches of %v gave the epochs %v", sizes, got)
	}
}
