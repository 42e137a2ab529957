package partition

import (
	"testing"

	"lockstep/protocol/perr"
)

func TestBatchDoesNotOvertakeOneRefusedWhileClosed(t *testing.T) {
	b := leader(t)
	b.do(AdmissionChanged{Epoch: 5, Code: perr.LeaderNotAvailable, Closed: true})
	b.produce(9, 0, 0, 2)
	b.do(AdmissionChanged{Epoch: 5})
	if b.produce(9, 0, 2, 1); b.refusal() != perr.OutOfOrderSequenceNumber {
		t.Fatalf("the second batch got %v", b.refusal())
	}
	if b.produce(9, 0, 0, 2).produce(9, 0, 2, 1); b.s.leo != 3 {
		t.Fatalf("after both retries the log ends at %d, want 3", b.s.leo)
	}
}
