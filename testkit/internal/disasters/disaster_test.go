package disasters

import (
	"testing"

	"lockstep/testkit/binaries"
)

func TestAuditsAgreeWithClientsAfterADisaster(t *testing.T) {
	t.Cleanup(binaries.Remove)
	if d := run(t, 1); d.lost == 0 {
		t.Errorf("the steps %v lost nothing, so choose a seed that does", d.steps)
	}
}
