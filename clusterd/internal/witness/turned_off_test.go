package witness

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"lockstep/protocol/messages"
)

func TestStandbyLeavesASourceThatWritesWithoutItsWitness(t *testing.T) { // V21
	for _, test := range []struct {
		writesAlone bool
		err         error
		takesOver   bool
	}{{true, nil, false}, {false, nil, true}, {true, io.EOF, true}} {
		run(t, func(t *testing.T, p *pair) {
			restoreSource(t, p)
			p.east.stop()
			restartStandby(t, p, func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
				return &messages.DescribeClusterMirrorsResponse{Failover: &messages.DescribeClusterMirrorsResponseFailover{WritesAlone: test.writesAlone}}, test.err
			})
			p.after(3*timeout, func() {
				if p.west.alone != test.takesOver {
					t.Errorf("%+v: west took over: %t", test, p.west.alone)
				}
			})
		})
	}
}

func TestSlowAnswerOfARestoredSourceDoesNotPreventTheFailover(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		hang := func(ctx context.Context, _ map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		restoreSource(t, p)
		restartStandby(t, p, hang)
		p.after(3*timeout, func() {
			if !p.west.alone {
				t.Error("west has not taken over")
			}
		})
	})
}

// restoreSource leaves the standby cut off, so that it cannot take over yet.
func restoreSource(t *testing.T, p *pair) {
	p.after(0, func() { p.east.lastEpoch, p.east.end = 2, 9 })
	p.after(2*time.Second, func() { p.linkDown, p.west.cutOff = time.Now(), true })
	p.restart(t, p.east, func() { p.east.disk = disk{lastEpoch: 1, end: 9} })
	p.after(timeout, func() {})
}

func restartStandby(t *testing.T, p *pair, describe func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error)) {
	p.west.stop()
	p.after(0, func() { p.west.cutOff = false })
	go New(Options{Site: p.west, Store: p.west, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
}
