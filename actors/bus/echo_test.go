package bus

import (
	"log/slog"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/testkit/testenv"
)

// slowSource pauses after composing evidence, as a round over many partitions does.
type slowSource struct {
	*world
	composed chan int64
	resume   chan struct{}
}

func (s slowSource) Evidence(core.PartitionID) []Evidence {
	s.composed <- s.Now().Mono
	select {
	case <-s.resume:
	case <-s.t.Context().Done():
	}
	return gating(90, 100, false)
}

func TestEvidenceNeverEchoesAFloorSentAfterIt(t *testing.T) {
	w := newWorld(t)
	source := slowSource{w, make(chan int64, 1), make(chan struct{})}
	src, err := Open(Options{Cluster: "src", Listen: "127.0.0.1:0", Lease: time.Hour, Source: source, Home: w, Ask: w.ask, Log: slog.New(slog.DiscardHandler)})
	testenv.Must(t, err)
	t.Cleanup(src.Close)
	dst := w.open("dst", "127.0.0.1:0", time.Hour)
	t.Cleanup(dst.Close)
	w.link(src, dst)
	report := func(floor core.Offset) {
		dst.PublishFloor(id(1), floorAt(int64(floor), floor))
		w.await("the floor", func() bool { return w.newest[id(1)].Floor == floor })
	}
	report(100)
	src.GatesChanged(id(1))
	composedAt := <-source.composed
	report(101)
	close(source.resume)
	w.await("an echo of the first floor", evidenceFor(w, func(e mirror.ReportEvidence) bool { return e.Sent > 0 && e.Sent <= composedAt }))
}
