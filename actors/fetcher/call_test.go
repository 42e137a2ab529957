package fetcher

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

func isUnsent(err error) bool {
	var u interface{ Unsent() bool }
	return errors.As(err, &u) && u.Unsent()
}

// A stop must know whether its one Unregister may still arrive (C8): refused connections carried nothing, a
// connection that broke behind the request may have.
func TestACallThatReachedNobodySaysSo(t *testing.T) {
	r := newRig(t, 1, nil)
	f := r.fetchers
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := closed.Addr().String()
	closed.Close()
	req := messages.NewPtrUnregisterMirrorSyncTopicRequest()
	if _, err := f.Call(ctx, map[string]string{"bootstrap.servers": addr}, req); !isUnsent(err) {
		t.Errorf("a refused connection: %v", err)
	}
	if _, err := f.Call(ctx, r.config, req); err == nil || isUnsent(err) {
		t.Errorf("a connection that broke behind the request: %v", err)
	}
}

func TestCallGoesPastABrokerWithoutAController(t *testing.T) { // C8
	for _, second := range []perr.Code{perr.None, perr.NotController} {
		isolated, other := newRig(t, 1, nil), newRig(t, 1, nil)
		if other.peer.addr() < isolated.peer.addr() {
			isolated, other = other, isolated // the brokers are asked in the order of their addresses
		}
		isolated.peer.change(func() { isolated.peer.registerCode = perr.NotController })
		other.peer.change(func() { other.peer.registerCode = second })
		config := map[string]string{"bootstrap.servers": isolated.peer.ln.Addr().String() + "," + other.peer.ln.Addr().String()}
		resp, err := isolated.fetchers.Call(t.Context(), config, messages.NewPtrRegisterMirrorSyncTopicRequest())
		if err != nil || facts.LacksController(resp) != (second != perr.None) {
			t.Errorf("the second broker responds with %s: got %+v, %v", second.Name(), resp, err)
		}
	}
}
