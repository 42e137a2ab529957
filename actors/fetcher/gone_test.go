package fetcher

import (
	"testing"
	"time"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

func TestASourceTopicThatIsGoneIsReported(t *testing.T) {
	r, _ := mirroring(t, 1, mirror.FetchAsync)
	r.peer.change(func() {
		r.peer.gone = true
		r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) {
			p.ErrorCode, p.Records = int16(perr.UnknownTopicId), nil
		}
	})
	awaitTold(r, "gone is reported", func(c mirror.ReportSourceTopicGone) bool { return c.Topic == r.peer.topic })
}

// TestOneBrokerThatLagsOrphansNothing: a broker that does not know the topic (yet, or still) was believed, and the copy
// was ORPHANED until somebody came. Half of the brokers say nothing for the whole either.
func TestOneBrokerThatLagsOrphansNothing(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	r := newRig(t, 1, nil)
	other, dead := startPeer(t, 1), startPeer(t, 1)
	dead.stop()
	r.home.add(r.id(0), 1)
	list := func(others ...*peer) {
		for _, p := range []*peer{r.peer, other} {
			p.change(func() { p.first, p.others = r.peer, others })
		}
	}
	list(other, dead)
	r.peer.produce(0, 1, true)
	r.mirror(1, mirror.FetchAsync)
	r.upTo(0, 1)
	r.peer.change(func() {
		r.peer.gone = true
		r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) {
			p.ErrorCode, p.Records = int16(perr.UnknownTopicId), nil
		}
	})
	reported := func() bool {
		return toldOf(r.home, func(c mirror.ReportSourceTopicGone) bool { return c.Topic == r.peer.topic })
	}
	notYet := func(why string) {
		r.home.mu.Lock()
		defer r.home.mu.Unlock()
		if reported() {
			t.Fatal("gone, although", why)
		}
	}
	other.awaitAsked(2) // the second question comes after the first refresh has ended
	notYet("another broker has it")
	list(other, dead, dead)
	other.awaitAsked(2)
	other.change(func() { other.gone = true })
	r.peer.awaitAsked(3)
	notYet("only half of the brokers say so")
	list(other, dead)
	r.home.await(t, "gone is reported once most of them say so", reported)
}

// awaitAsked waits until metadata of the topic has been asked for n more times.
func (p *peer) awaitAsked(n int) {
	p.t.Helper()
	var want int
	p.change(func() { want = p.asked + n })
	if !eventually.Signalled(p.moved, 10*time.Second, func() bool { return p.asked >= want }) {
		p.t.Fatalf("the topic was not asked for %d more times", n)
	}
}
