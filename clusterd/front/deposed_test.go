package front

import (
	"testing"

	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

func TestDeposedLeaderRefusesReads(t *testing.T) {
	h := newHouse(t, 3)
	id := h.createOn("orders", 1, 2, 3)
	waitFor(t, "broker 1 to lead", func() bool { return h.listOffset("orders", askLatest).ErrorCode == 0 })
	h.cluster.Brokers()[0].HoldImage(true)
	defer h.cluster.Brokers()[0].HoldImage(false)
	if _, err := shell.Call(patient(t), shell.Env{}, h.cluster.ToController(), controller.StopBroker{Broker: 1}); err != nil {
		t.Fatal(err)
	}
	// Offset 1 may exist at the new leader. OFFSET_OUT_OF_RANGE would make a consumer reset its position.
	if got := perr.Code(h.fetch(fetchRequest(1<<20, ask{topic: id, offset: 1}), 17)[0].ErrorCode); got != perr.NotLeaderOrFollower {
		t.Errorf("Fetch: %s", got)
	}
	if got := h.listOffset("orders", askLatest); perr.Code(got.ErrorCode) != perr.NotLeaderOrFollower {
		t.Errorf("ListOffsets: %+v", got)
	}
}
