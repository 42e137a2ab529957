package witness

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/journal/memory"
	"lockstep/protocol/messages"
)

var everything = pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}

func (s *site) start(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	s.stop, s.Service = stop, New(Options{Site: s, Mirror: "dr", Store: s, Metadata: s.metadata, Admin: Admin{AskPeer: s.ask}, Log: slog.New(slog.DiscardHandler)})
	go s.Run(ctx)
}

func (s *site) ask(_ context.Context, _ map[string]string, request kmsg.Request) (kmsg.Response, error) {
	defer s.locked()()
	if _, lookup := request.(*messages.DescribeClusterMirrorsRequest); lookup {
		return &messages.DescribeClusterMirrorsResponse{ConfirmedDeletions: s.peerDeleted}, s.loginErr
	}
	return &messages.ListClusterMirrorsResponse{}, s.loginErr
}

// restart calls change while the site is down.
func (p *pair) restart(t *testing.T, s *site, change func()) {
	s.stop()
	p.after(0, func() { s.contact = image.ContactUnknown; change() })
	s.start(t)
}

func TestRestartedSourceReleasesALostStandby(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.west.stop()
		p.restart(t, p.east, func() { p.linkDown = time.Now() })
		p.after(time.Second, func() {})
		if status, _ := p.east.Status(); status.Ready || !status.Decides {
			t.Errorf("after the restart: %+v", status)
		}
		p.after(timeout, func() {
			if !p.east.alone {
				t.Error("east has not released")
			}
		})
	})
}

func TestRestartedStandbyTakesOverOnlyIfItWasReady(t *testing.T) {
	for _, unready := range []string{"", "the source has not confirmed a topic"} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.west.unready = unready })
			p.after(2*time.Second, p.east.stop)
			for range 2 {
				p.restart(t, p.west, func() { p.linkDown, p.west.unready = time.Now(), "it has restarted" })
				p.after(time.Millisecond, func() {})
			}
			p.after(2*timeout, func() {
				if p.west.alone != (unready == "") {
					t.Errorf("with the problem %q, west took over: %v", unready, p.west.alone)
				}
			})
		})
	}
}

func TestRestoredSourceLeavesTheWritesToTheStandby(t *testing.T) {
	for name, backup := range map[string]disk{"an older journal": {lastEpoch: 1, end: 9}, "a shorter log": {lastEpoch: 2, end: 8}} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.lastEpoch, p.east.end = 2, 9 })
			p.after(2*time.Second, func() { p.linkDown, p.west.cutOff = time.Now(), true })
			p.restart(t, p.east, func() { p.east.disk, p.east.leaderless = backup, true })
			p.after(time.Second, func() { p.east.leaderless = false })
			p.after(3*timeout, func() { p.west.cutOff = false })
			p.after(2*timeout, func() {
				if p.east.alone || p.east.contact == image.InContact || !p.west.alone {
					t.Errorf("with %s, east released: %v; its contact is %v; west took over: %v", name, p.east.alone, p.east.contact, p.west.alone)
				}
			})
		})
	}
}

func TestStandbyWithAShorterLogDoesNotTakeOver(t *testing.T) {
	for end, takesOver := range map[core.Offset]bool{8: false, 9: true} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.end, p.west.end, p.west.mirrored = 9, 9, true })
			p.after(2*time.Second, p.east.stop)
			p.restart(t, p.west, func() { p.linkDown, p.west.end, p.west.unready = time.Now(), end, "it has restarted" })
			p.after(2*timeout, func() {
				if p.west.alone != takesOver {
					t.Errorf("with %d of 9 records, west took over: %v", end, p.west.alone)
				}
			})
			if _, err := p.west.FailOver(t.Context(), mirror.StopTopics{}, false); (err == nil) != takesOver {
				t.Errorf("with %d of 9 records, the operator got %v", end, err)
			}
		})
	}
}

func TestSourceThatHasADeletedTopicAgainWasRestored(t *testing.T) {
	for _, restored := range []bool{false, true} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.deleted = true })
			p.after(2*time.Second, func() { p.linkDown = time.Now() })
			p.restart(t, p.east, func() { p.east.deleted = !restored })
			p.after(2*timeout, func() {
				if p.west.alone != restored {
					t.Errorf("restored: %v; west took over: %v", restored, p.west.alone)
				}
			})
		})
	}
}

func TestStandbyRestoredToItsTimeAsTheWriterIsBehind(t *testing.T) {
	for claimedMs, restored := range map[int64]bool{0: true, 5: false} { // with 5 it took over just before it crashed
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.west.claimedMs = 5 })
			p.after(2*time.Second, p.east.stop)
			p.restart(t, p.west, func() { p.west.alone, p.west.claimedMs = true, claimedMs })
			p.after(timeout/2, func() {
				if serves := p.west.contact == image.InContact; serves == restored {
					t.Errorf("restored: %v; its contact is %v", restored, p.west.contact)
				}
			})
		})
	}
}

func TestSourceRestoredToAReleaseAcknowledgesNothing(t *testing.T) {
	for epoch, restored := range map[core.RegistrationEpoch]bool{1: true, 2: false} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.lastEpoch = 2 })
			p.after(2*time.Second, p.west.stop)
			p.restart(t, p.east, func() { p.east.alone, p.east.lastEpoch, p.east.selector = true, epoch, everything.Compile() })
			p.after(time.Millisecond, func() {})
			img := p.east.Newest()
			p.after(0, func() { img.Contact = p.east.contact })
			if why := p.east.Withholds(img, orders1); (why != "") != restored || p.east.RefusesCommit(img, orders1) != restored {
				t.Errorf("restored: %v; a write gets %q, and a commit is refused: %v", restored, why, p.east.RefusesCommit(img, orders1))
			}
		})
	}
}

func TestStandbyEndsASwitchoverThatLostItsLink(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.handedOver, p.west.handedOver = time.Now(), true, true })
		p.after(timeout+3*time.Second, func() {
			if p.east.alone || p.east.contact != image.Isolated || !p.west.alone {
				t.Errorf("east released: %v; its contact is %v; west took over: %v", p.east.alone, p.east.contact, p.west.alone)
			}
		})
	})
}

func TestSourceThatHasHandedOverDoesNotReleaseForANewTopic(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.west.stop()
		p.after(0, func() {
			p.linkDown, p.east.handedOver, p.east.deleted, p.east.selector = time.Now(), true, true, everything.Compile()
		})
		p.after(2*timeout, func() {
			if p.east.alone {
				t.Error("east released")
			}
		})
	})
}

func TestRestoredSourceRecallsItsRelease(t *testing.T) {
	for _, released := range []bool{false, true} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.linkDown, p.east.alone = time.Now(), released })
			p.after(2*time.Second, func() {})
			for restarts := 1; restarts <= 2; restarts++ {
				p.restart(t, p.east, func() { p.east.alone, p.west.alone = false, true })
				p.after(2*time.Second, func() {})
				if p.east.WasAlone("west") != released || p.east.WasAlone("north") {
					t.Errorf("released %v, but after %d restarts east does not say so of west alone", released, restarts)
				}
				p.after(0, func() { p.linkDown = time.Time{} }) // a report of the mirror ends the inherited bit
				p.after(2*time.Second, func() {})
			}
		})
	}
}

func TestSourceThatRestartedWithoutItsWitnessReleases(t *testing.T) {
	// The witness knows of epoch 0. One that lacks an epoch of an earlier run may have been restored.
	for found, releases := range map[core.RegistrationEpoch]bool{0: true, 1: false} {
		run(t, func(t *testing.T, p *pair) {
			p.west.stop()
			p.restart(t, p.east, func() { p.east.cutOff, p.east.lastEpoch = true, found })
			p.after(time.Second, func() { p.east.lastEpoch = 2 })
			p.after(time.Second, func() { p.linkDown, p.east.cutOff = time.Now(), false })
			p.after(2*timeout, func() {
				if p.east.alone != releases {
					t.Errorf("after a start at epoch %d, east released: %v", found, p.east.alone)
				}
			})
		})
	}
}

func TestRestoredSourceFindsTheLaterWriterAtAnEmptiedWitness(t *testing.T) {
	for westClaimedMs, restored := range map[int64]bool{5: true, 1: false} {
		run(t, func(t *testing.T, p *pair) {
			p.restart(t, p.east, func() {
				emptied := memory.NewCoordinator(shell.Env{})
				p.east.Coordinator, p.west.Coordinator, p.linkDown = emptied, emptied, time.Now()
				p.east.alone, p.east.claimedMs, p.east.selector = true, 3, everything.Compile()
				p.west.alone, p.west.claimedMs, p.west.cutOff = true, westClaimedMs, true
			})
			p.after(timeout/2, func() { p.west.cutOff = false })
			p.after(2*timeout, func() {
				if serves := p.east.contact == image.InContact; serves == restored {
					t.Errorf("restored: %v; its contact is %v", restored, p.east.contact)
				}
			})
		})
	}
}

func TestStandbyThatRestartsAsAWriterComparesItsClaimsWithTheOtherSite(t *testing.T) {
	for eastClaimedMs, restored := range map[int64]bool{5: true, 1: false} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.claimedMs, p.west.claimedMs = eastClaimedMs, 3 })
			p.after(timeout, func() {})
			p.restart(t, p.west, func() {
				p.west.alone, p.west.stopped, p.west.selector, p.linkDown = true, true, everything.Compile(), time.Now()
			})
			p.after(timeout/2, func() {
				if serves := p.west.contact == image.InContact; serves == restored {
					t.Errorf("restored: %v; its contact is %v", restored, p.west.contact)
				}
			})
		})
	}
}

func TestRestoredSiteIsNotReadyWhileItHasATopicThatHasNotRejoined(t *testing.T) {
	everything := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}
	for _, behind := range []bool{false, true} {
		released := &site{pair: &pair{}, id: "east", peer: "west", alone: true}
		released.selector = everything.Compile()
		l := loop{term: &term{Service: &Service{Site: released, Mirror: "dr"}}}
		l.history.Behind = behind
		var restarted observation
		restarted.next.Destination.Problem, restarted.mirror.Heard = "it has restarted", true
		if why := l.notACopy(); (why != "") != behind || l.takesOverAnyway(restarted) == behind {
			t.Errorf("behind %v: %q", behind, why)
		}
	}
}

func TestStandbyWhoseListenerWouldStayClosedIsNotReady(t *testing.T) {
	l := loop{term: &term{Service: &Service{}}, closingCopy: `topic "orders" from a third site`}
	var heard observation
	heard.next.Destination.Problem, heard.mirror.Heard = l.notACopy(), true
	if heard.next.Destination.Problem == "" || l.takesOverAnyway(heard) {
		t.Error("it would take over")
	}
}

func TestCopyIsHiddenOnlyUntilTheSiteKnowsItsContact(t *testing.T) {
	for contact, want := range map[image.Contact]bool{image.ContactUnknown: true, image.Isolated: false, image.InContact: false} {
		img := image.Empty()
		img.FeatureLevel, img.Contact = image.FeatureLevel2, contact
		img.Mirrors[orders1] = image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}
		if s := (&Service{Mirror: "dr", Store: &site{}}); s.HidesCopy(img, orders1) != want {
			t.Errorf("with the contact %v, the copy is hidden: %v", contact, !want)
		}
	}
}

func TestSiteWithoutItsWitnessAsksTheOtherBeforeItWritesAlone(t *testing.T) {
	for _, test := range []struct {
		name         string
		topic        peerTopic
		err          error
		soon, always bool // the writes are refused
	}{
		{"the other site has taken over", peerTopic{Phase: mirror.Stopped.String(), Era: 1}, nil, true, true},
		{"it has not", peerTopic{Phase: mirror.Stopped.String()}, nil, false, false},
		{"it has registered since the backup", peerTopic{Phase: mirror.Diverged.String(), RegistrationEpoch: 9}, nil, true, true},
		{"it was released", peerTopic{Phase: mirror.Async.String()}, nil, false, false},
		{"it is lost", peerTopic{}, io.EOF, true, false},
	} {
		run(t, func(t *testing.T, p *pair) {
			p.east.stop()
			p.after(0, func() {
				p.east.contact, p.east.alone, p.east.selector = image.ContactUnknown, true, everything.Compile()
			})
			describe := func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
				topic := test.topic
				topic.TopicName, topic.TopicId = "orders", orders1
				return &messages.DescribeClusterMirrorsResponse{Mirrors: []messages.DescribeClusterMirrorsResponseMirror{
					{MirrorName: "dr", Topics: []messages.DescribeClusterMirrorsResponseTopic{topic}}}}, test.err
			}
			east := New(Options{Site: p.east, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)})
			go east.Run(t.Context())
			for _, want := range []bool{test.soon, test.always} {
				img := p.east.Newest()
				p.after(timeout*3/4, func() { img.Contact = p.east.contact })
				if why := east.Withholds(img, orders1); (why != "") != want || east.DelaysListener(img) != want {
					t.Errorf("%s: a write gets %q, want a refusal: %v", test.name, why, want)
				}
			}
			if status, shown := east.Status(); shown != test.always || status.TurnedOff != shown {
				t.Errorf("%s: the status is %+v", test.name, status)
			}
		})
	}
}

func TestBackupFromBeforeTheMirrorWasReplacedIsBehind(t *testing.T) {
	for epoch, restored := range map[core.RegistrationEpoch]bool{1: true, 2: false} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.lastEpoch, p.east.ids = 2, &mirror.Pairing{Site: "new", Peer: "w"} })
			p.after(10*time.Second, p.west.stop)
			p.restart(t, p.east, func() {
				p.east.alone, p.east.lastEpoch, p.east.selector, p.east.ids = true, epoch, everything.Compile(), &mirror.Pairing{Site: "old", Peer: "w"}
			})
			for _, wait := range []time.Duration{2 * time.Second, 2 * timeout} { // before and after it replaces the entry
				p.after(wait, func() {
					if serves := p.east.contact == image.InContact; serves != (!restored && wait > strangerQuiet) {
						t.Errorf("restored: %v; its contact is %v", restored, p.east.contact)
					}
				})
				if why := p.east.WithholdsChanges(); (why != "") != restored {
					t.Errorf("restored: %v; a read of its changes gets %q", restored, why)
				}
			}
		})
	}
}

func TestStopDoesNotEndARestore(t *testing.T) { // V21
	s := &site{pair: &pair{}, peer: "east"}
	for _, stopped := range []bool{false, true} {
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		var b observation
		l.history.follows, b.mirror.Alone, b.mirror.StaysStandby = true, true, stopped
		if l.caughtUp(b, image.Empty(), s.key()) == stopped {
			t.Errorf("after a stop: %t; the site has recovered: %[1]t", stopped)
		}
	}
}

func TestWriterIsNotReadyOnceItsMirrorIsDeleted(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		for name, ready := range map[core.MirrorName]bool{"other": true, "dr": false} {
			p.after(timeout, func() {})
			p.east.NoteDeletion(name)
			if status, _ := p.east.Status(); status.Ready != ready {
				t.Errorf("after the deletion of mirror %s: %+v", name, status)
			}
		}
	})
}

func TestAcceptedSourceServesItsChangesAgain(t *testing.T) {
	l := newLoop(&term{Service: &Service{}})
	l.history.Behind, l.history.LostChanges = true, true
	for i, step := range []struct{ ahead, withheld bool }{{false, true}, {true, true}, {false, false}} {
		var b observation
		b.peer.Run, b.peer.Destination.Ahead = "west", step.ahead
		if l.watchChanges(b); l.lostChanges != step.withheld {
			t.Errorf("step %d: it withholds its changes: %t", i, l.lostChanges)
		}
	}
}
