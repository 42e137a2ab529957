package witness

import (
	"encoding/json"
	"log/slog"
	"testing"
	"testing/synctest"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
)

func TestSiteThatDeletedItsMirrorLeavesTheThirdSiteToItsPeer(t *testing.T) { // V26
	for _, running := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			east := &site{id: "east", peer: "west", pair: &pair{}, Coordinator: memory.NewCoordinator(shell.Env{}), disk: disk{lastEpoch: 1}}
			east.putEntry(t, "east", "west", orders.WitnessEntry{Site: "old"})
			service := New(Options{Site: unmirrored{east}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)})
			service.term = service.newTerm(t.Context())
			l, west := newLoop(service.term), orders.WitnessEntry{Peer: "old", TimeoutMs: timeout.Milliseconds()}
			for range 7 {
				if running {
					west.Beat++
				}
				east.putEntry(t, "west", "east", west)
				_ = l.step(nil) // it fails for lack of a mirror
				east.pair.after(period(timeout), func() {})
			}
			if refusal := service.RefuseTakeover("third", "north", true); (refusal != "") != running {
				t.Errorf("west is running: %t; the refusal is %q", running, refusal)
			}
		})
	}
}

func (s *site) putEntry(t *testing.T, own, peer core.ClusterID, entry orders.WitnessEntry) {
	t.Helper()
	value, _ := json.Marshal(entry)
	if _, err := s.Txn(t.Context(), journal.Txn{Puts: []journal.Put{{Key: entryKey("dr", own, peer), Value: value}}}); err != nil {
		t.Fatal(err)
	}
}
