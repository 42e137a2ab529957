package node_test

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

func TestFullFollowerStopsCopyingAndCatchesUp(t *testing.T) {
	r, id, leader := ordersRig(t, 3)
	r.mustAck(leader, "before")
	full := leader.Broker()%3 + 1
	follower, _ := r.replica(full, id)

	r.memory(full).SetFull(true)
	r.eventually("the full follower leaves the ISR", func() bool { return !slices.Contains(r.isr(id), full) })
	r.mustAck(leader, "during")
	r.mustAck(leader, "during")
	if leo := follower.View().LEO; leo != 1 {
		t.Errorf("the full follower copied up to offset %d", leo)
	}

	r.memory(full).SetFull(false)
	r.eventually("the follower catches up without further writes", func() bool { return len(r.isr(id)) == 3 && follower.View().LEO == 3 })
}

func TestWritesAreRefusedWhileTheISRNeedsAFullVolume(t *testing.T) {
	r, id, leader := ordersRig(t, 3)
	r.mustAck(leader, "before")
	first := leader.Broker()%3 + 1
	r.memory(first).SetFull(true)
	r.memory(first%3 + 1).SetFull(true)
	r.eventually("both volumes count as full", func() bool { return len(r.FullVolumes()) == 2 })
	answer := r.produce(leader, -1, "refused")
	if failed, _ := answer.(shell.Failed); failed.Code != perr.KafkaStorageError || !strings.Contains(failed.Text, "full") {
		t.Fatalf("produce: %+v", answer)
	}

	r.memory(first).SetFull(false)
	r.eventually("the ISR has only volumes with space", func() bool { return len(r.isr(id)) == 2 && slices.Contains(r.isr(id), first) })
	if offset := r.mustAck(leader, "after"); offset != 1 {
		t.Errorf("the next record has offset %d", offset)
	}
}
