package process

import "testing"

func TestFreePortsAreLeased(t *testing.T) {
	first, err := FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	if leasePorts(first+2, 3) {
		t.Errorf("port %d could be handed out twice", first+2)
	}
}
