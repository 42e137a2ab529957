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
			p.after(0, func() { p.east.lastEpoch, p.east.end = 2, 9 })
			p.after(2*time.Second, func() { p.linkDown, p.west.cutOff = time.Now(), true })
			p.restart(t, p.east, func() { p.east.disk = disk{lastEpoch: 1, end: 9} })
			p.after(timeout, func() {})
			p.east.stop()
			p.west.stop()
			p.after(0, func() { p.west.cutOff = false })
			describe := func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
				return &messages.DescribeClusterMirrorsResponse{Failover: &messages.DescribeClusterMirrorsResponseFailover{WritesAlone: test.writesAlone}}, test.err
			}
			go New(Options{Site: p.west, Store: p.west, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
			p.after(3*timeout, func() {
				if p.west.alone != test.takesOver {
					t.Errorf("%+v: west took over: %t", test, p.west.alone)
				}
			})
		})
	}
}
