package connection

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestScratchIsBoundedAndHeldOnlyForAFinishedResponse(t *testing.T) {
	slot, attempts := NewSlot(), 0
	slot.Turn(func() (kmsg.Response, bool) {
		if slot.scratch.bytes != 0 {
			t.Errorf("a waiting fetch held %d bytes", slot.scratch.bytes)
		}
		seen := map[*byte]bool{}
		for range 20 {
			buf := slot.Scratch(1e6)
			if len(buf) != 1e6 || seen[&buf[0]] {
				t.Fatalf("got %d bytes; already in use: %v", len(buf), seen[&buf[0]])
			}
			seen[&buf[0]] = true
		}
		attempts++
		slot.Look()
		return nil, attempts == 2
	})
	if _, ok := slot.Wait(nil); !ok || slot.scratch.bytes != 16<<20 {
		t.Fatalf("the response holds %d pooled bytes, want 16 MiB", slot.scratch.bytes)
	}
}
