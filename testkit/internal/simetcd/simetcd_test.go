package simetcd

import (
	"testing"

	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
)

// The contract test needs virtual time, so package sim runs it.

func TestFailedWriteCanApplyLater(t *testing.T) {
	direct := func(deliver, _ func()) { deliver() }
	healthy := Client{Server: &Server{Store: memory.NewCoordinator(shell.Env{})}, Requests: direct, Responses: direct}
	var late func()
	broken := healthy
	broken.Requests = func(deliver, fail func()) {
		late = deliver
		fail()
	}
	if _, err := broken.Txn(t.Context(), journal.Txn{Puts: []journal.Put{{Key: "k", Value: []byte("v")}}}); err == nil {
		t.Fatal("a write over a broken link succeeded")
	}
	absent := journal.Txn{If: []journal.Condition{{Key: "k"}}}
	if got, err := healthy.Txn(t.Context(), absent); err != nil || !got.Succeeded {
		t.Fatalf("before the write arrives: %+v, %v", got, err)
	}
	late()
	if got, err := healthy.Txn(t.Context(), absent); err != nil || got.Succeeded {
		t.Fatalf("after it arrives: %+v, %v", got, err)
	}
}
