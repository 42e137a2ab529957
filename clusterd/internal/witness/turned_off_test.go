package witness

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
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
			restartStandby(t.Context(), p, func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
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

func TestStandbyRemembersThatItsSourceWroteWithoutItsWitness(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		restoreSource(t, p)
		p.east.stop()
		first, stop := context.WithCancel(t.Context())
		restartStandby(first, p, func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
			return &messages.DescribeClusterMirrorsResponse{Failover: &messages.DescribeClusterMirrorsResponseFailover{WritesAlone: true}}, nil
		})
		p.after(3*timeout, stop)
		restartStandby(t.Context(), p, describesTakeover(mirror.VerbFailover, 1, io.EOF))
		p.after(3*timeout, func() {
			if p.west.alone {
				t.Error("west has taken over")
			}
		})
	})
}

func TestSlowAnswerOfARestoredSourceDoesNotPreventTheFailover(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		hang := func(ctx context.Context, _ map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		restoreSource(t, p)
		restartStandby(t.Context(), p, hang)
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

func restartStandby(ctx context.Context, p *pair, describe func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error)) {
	p.west.stop()
	p.after(0, func() { p.west.cutOff = false })
	go New(Options{Site: p.west, Store: p.west, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)}).Run(ctx)
}

// openingSite is in the middle of a takeover of orders.
type openingSite struct{ *site }

func (s openingSite) Newest() *image.Image {
	img := s.site.Newest()
	img.Topics[orders1] = &image.Topic{ID: orders1, Name: "orders"}
	img.Mirrors[orders1] = image.MirrorTopic{Mirror: "dr", State: image.MirrorStopping, Era: 1}
	return img
}

func TestSiteWithoutItsWitnessDoubtsTheTakeoverOfItsBackup(t *testing.T) { // V21
	for era, want := range map[int64]string{1: "", 2: `has a newer state of topic "orders", as after a restore of this site`} {
		run(t, func(t *testing.T, p *pair) {
			west := New(Options{Site: openingSite{p.west}, Mirror: "dr", Admin: Admin{DescribePeer: describesTakeover(mirror.VerbFailover, era, nil)}})
			if got, err := west.newTerm(t.Context()).findNewerAtPeer(); got != want || err != nil {
				t.Errorf("with era %d at the other site, it finds %q (%v)", era, got, err)
			}
		})
	}
}

func TestSiteWithoutItsWitnessLeavesTheClientsToItsSuccessor(t *testing.T) { // V44
	for _, test := range []struct {
		from                                 string
		tookOver, tookOverInItsBackup, waits bool
	}{
		{from: "east", tookOver: true, waits: true},
		{from: "east", tookOver: true, tookOverInItsBackup: true, waits: true},
		{from: "north", tookOver: true},
		{from: "east"},
	} {
		describe := func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
			return &messages.DescribeClusterMirrorsResponse{
				Mirrors:  []messages.DescribeClusterMirrorsResponseMirror{{MirrorName: "dr", SourceClusterId: test.from}},
				Failover: &messages.DescribeClusterMirrorsResponseFailover{MirrorName: "dr", TookOver: test.tookOver},
			}, nil
		}
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() {
				if p.east.deleted, p.east.actingWriter = true, test.tookOverInItsBackup; !test.tookOverInItsBackup {
					p.east.selector = everything.Compile()
				}
			})
			east := New(Options{Site: p.east, Mirror: "dr", Admin: Admin{DescribePeer: describe}})
			if newer, err := east.newTerm(t.Context()).findNewerAtPeer(); (newer != "") != test.waits || err != nil {
				t.Errorf("%+v: a writer without topics finds %q (%v)", test, newer, err)
			}
		})
	}
}

func TestSiteWithoutItsWitnessHearsOfALaterTakeover(t *testing.T) { // V44
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.selector = everything.Compile() })
		east := New(Options{Site: p.east, Mirror: "dr"})
		east.term = east.newTerm(t.Context())
		for _, tookOver := range []bool{true, false} {
			if east.YieldsTo(t.Context(), core.MirrorKey{Cluster: "west", Mirror: "dr"}, tookOver); east.term.peerMayServe != tookOver {
				t.Errorf("the standby took over: %t; it counts as serving: %t", tookOver, east.term.peerMayServe)
			}
		}
	})
}

func TestRestoredSourceYieldsToItsOwnStandbyOnly(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		p.after(2*time.Second, func() {})
		if p.east.NoteFailover(p.east.key(), nil) {
			t.Error("a source that has all its registrations yields without one")
		}
		restoreSource(t, p)
		if !p.east.NoteFailover(p.east.key(), nil) {
			t.Error("a restored source asks its standby for a registration")
		}
		if p.east.NoteFailover(core.MirrorKey{Cluster: "north", Mirror: "dr"}, nil) {
			t.Error("a restored source yields to a third site")
		}
	})
}
