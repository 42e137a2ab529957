package disasters

import (
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Sample() // every disaster is long
	defer binaries.Remove()
	m.Run()
}

func TestAuditsAgreeWithClientsAfterADisaster(t *testing.T) {
	t.Parallel()
	if d := run(t, 3); d.lost == 0 {
		t.Errorf("the steps %v lost nothing, so choose a seed that does", d.steps)
	}
}
