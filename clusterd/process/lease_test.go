package process

import (
	"testing"

	"lockstep/testkit/testenv"
)

func TestFreePortsAreLeased(t *testing.T) {
	first, err := FreePorts(3)
	testenv.Must(t, err)
	if leasePorts(first+2, 3) {
		t.Errorf("port %d could be handed out twice", first+2)
	}
}
