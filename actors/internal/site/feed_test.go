package site

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/control"
	"lockstep/actors/shell"
)

func TestUpdatesReproduceTheLedger(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	sent := control.Shared{Image: image.Empty(), Ledger: &registration.Ledger{}}
	received := sent
	for version := range int64(200) {
		next := sent
		if random.IntN(4) > 0 {
			next.Ledger = &registration.Ledger{Version: version, Entries: map[registration.LedgerKey]registration.LedgerEntry{}}
			for range random.IntN(6) {
				key := registration.LedgerKey{Topic: core.TopicID{byte(random.IntN(4))}}
				next.Ledger.Entries[key] = registration.LedgerEntry{Epoch: core.RegistrationEpoch(random.IntN(2))}
			}
		}
		sent, received = next, diff(shell.Env{}, sent, next, nil).apply(received)
		if !reflect.DeepEqual(sent, received) {
			t.Fatalf("sent %+v, received %+v", sent.Ledger, received.Ledger)
		}
	}
}
