package mesh

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/testkit/testenv"
	"lockstep/testkit/wire"
)

var (
	number = Message[int]{Name: "number"}
	double = Method[int, int]{Name: "double"}
)

func TestResponsesKeepTheirPlaceAmongMessages(t *testing.T) {
	one, two, _ := connect(t, mutualTLS(t))
	got := make(chan int, 2000)
	number.Handle(one.Mesh, func(_ core.ReplicaID, n int) { got <- n })
	double.Handle(two.Mesh, func(from Caller, n int, respond func(int, error)) {
		respond(2*n, nil)
		number.Send(two.Mesh, from.Node, 2*n+1)
	})
	for i := range cap(got) / 2 {
		double.Ask(one.Mesh, 2, i, time.Hour, func(n int, _ error) { got <- n })
	}
	for want := range cap(got) {
		if n := await(t, got); n != want {
			t.Fatalf("got %d, want %d", n, want)
		}
	}
}

func TestCallErrorsTellWhetherTheRequestWasHandled(t *testing.T) {
	one, two, proxy := connect(t, nil)
	const refuse, hang, cut = -1, -2, -3
	ended := make(chan error, 3)
	for _, n := range []*testNode{one, two} {
		double.Serve(n.Mesh, func(ctx context.Context, _ core.ReplicaID, n int) (int, error) {
			switch n {
			case refuse:
				return 0, errors.New("refused")
			case cut:
				proxy.Cut()
				fallthrough
			case hang:
				<-ctx.Done()
				ended <- ctx.Err()
				return 0, ctx.Err()
			}
			return 2 * n, nil
		})
	}
	expect := func(method Method[int, int], to core.ReplicaID, request int, want error) {
		t.Helper()
		if n, err := method.Call(t.Context(), one.Mesh, to, request); !errors.Is(err, want) || err == nil && n != 2*request {
			t.Errorf("%+v of %d at node %d: got %d, %v, want %v", method, request, to, n, err, want)
		}
	}
	for _, to := range []core.ReplicaID{1, 2} {
		expect(double, to, 21, nil)
		expect(double, to, refuse, RemoteError("refused"))
		expect(Method[int, int]{Name: "absent"}, to, 0, ErrUnsupported)
		replies := make(chan error, 2)
		double.Ask(one.Mesh, to, hang, time.Millisecond, func(_ int, err error) { replies <- err })
		if caller, handler := await(t, replies), await(t, ended); !errors.Is(caller, context.DeadlineExceeded) || !errors.Is(handler, context.DeadlineExceeded) {
			t.Errorf("after the deadline the caller got %v and the handler %v", caller, handler)
		}
	}
	expect(double, 3, 0, ErrUnreachable)
	expect(Method[int, int]{Name: double.Name, Level: 1}, 2, 0, ErrUnsupported)
	expect(double, 2, cut, ErrConnectionLost)
	if err := await(t, ended); !errors.Is(err, context.Canceled) {
		t.Errorf("after the cut the handler got %v", err)
	}
}

func TestEveryGapIsAnnounced(t *testing.T) {
	one, two, proxy := connect(t, nil)
	next, gaps := 0, make(chan struct{}, 1000)
	announced := false
	two.Watch(Control, Watcher{Up: func(core.ReplicaID) { announced = true }})
	number.Handle(two.Mesh, func(_ core.ReplicaID, n int) {
		if n < next || n > next && !announced {
			t.Errorf("got %d in place of %d", n, next)
		}
		if n > next {
			gaps <- struct{}{}
		}
		next, announced = n+1, false
	})
	for round := range 4 {
		proxy.CutIn(wire.Up, int64(1000+7*round))
		for i := range 100 {
			number.Send(one.Mesh, 2, 100*round+i)
		}
		await(t, one.up[Control])
	}
	await(t, gaps)
}

func TestSilentConnectionIsReplaced(t *testing.T) {
	one, two, proxy := connect(t, func(c *Config) { c.IdleTimeout = 300 * time.Millisecond })
	proxy.Hold(wire.Up, true)
	proxy.Hold(wire.Down, true)
	await(t, one.down[Control])
	await(t, two.down[Control])
	testenv.Must(t, proxy.Heal())
	await(t, one.up[Control])
	await(t, two.up[Control])
}

func TestSlowLaneOverflowsAlone(t *testing.T) {
	one, two, _ := connect(t, func(c *Config) { c.QueueBytes = 1 << 20 })
	blob, data := Message[[]byte]{Name: "blob", Lane: Bulk}, slices.Repeat([]byte{1}, 256<<10)
	blob.Handle(two.Mesh, func(core.ReplicaID, []byte) { <-t.Context().Done() })
	double.Handle(two.Mesh, func(_ Caller, n int, respond func(int, error)) { respond(2*n, nil) })
	for sent := 0; blob.Send(one.Mesh, 2, data); sent++ {
		if _, err := double.Call(t.Context(), one.Mesh, 2, 1); err != nil || sent > 1000 {
			t.Fatalf("after %d blobs: %v", sent, err)
		}
	}
	if line := await(t, one.log); !strings.Contains(line, "bulk lane: slow peer") || len(one.down[Control]) > 0 {
		t.Errorf("logged %s; the control lane broke %d times", line, len(one.down[Control]))
	}
}

func TestPeerMovesAndLeaves(t *testing.T) {
	one, _, _ := connect(t, nil)
	moved := startNode(t, 2, nil)
	moved.SetPeer(1, one.address())
	one.SetPeer(2, moved.address())
	awaitUp(t, one, moved)
	await(t, one.down[Control])
	one.RemovePeer(2)
	if await(t, one.down[Control]); one.Connected(2, Control) {
		t.Error("still connected to a removed node")
	}
}
