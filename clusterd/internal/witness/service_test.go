package witness

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
)

const timeout = mirror.DefaultFailoverTimeoutMs * time.Millisecond

var orders1 = core.TopicID{1}

// pair is the real service at both sites, on scripted machines and a virtual clock. East is the source.
type pair struct {
	sync.Mutex
	east, west *site
	linkDown   time.Time // zero while the sites reach each other
	stalled    time.Time // since when west has stored nothing
}

type site struct {
	*Service
	journal.Coordinator
	pair         *pair
	id, peer     core.ClusterID
	cutOff       bool // from the witness
	leaderless   bool
	unheard      bool  // its leader has had no report
	loginErr     error // at the other site
	peerDeleted  [][16]byte
	alone        bool
	actedAt      time.Time
	contact      image.Contact
	behind       bool
	releasedAs   image.Contact
	readOnly     bool // its writes to the witness fail
	described    mirror.Description
	switchovers  int
	copiesThird  bool // orders is the copy of a third site's topic
	tookOver     bool // the described topics, by a mirror that was deleted
	actingWriter bool
	gatedBy      core.MirrorName // instead of the pair's mirror
	thirdSite    []image.MirrorPatterns
	trouble
	disk
	stop  context.CancelFunc
	empty bool // its mirror has no topics

	unclaimedAt, patternsChangedAt int64
	metadata                       Metadata
}

// disk is what a scripted site has stored.
type disk struct {
	lastEpoch  core.RegistrationEpoch
	end        core.Offset
	selector   pattern.Selector
	handedOver bool
	unready    string
	claimedMs  int64
	ids        *mirror.Pairing
	deleted    bool // topic orders
	mirrored   bool // it is a copy here
	stopped    bool // it is writable here after a stop, and the mirror has no other topic
	hasSecond  bool // another topic is a copy here
	reselected bool // the patterns select the stopped topic
	diverged   bool
}

func run(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		store, p := memory.NewCoordinator(shell.Env{}), &pair{}
		p.east, p.west = &site{id: "east", peer: "west"}, &site{id: "west", peer: "east"}
		for _, s := range []*site{p.east, p.west} {
			s.pair, s.Coordinator = p, store
			s.start(t)
		}
		p.after(5*time.Second, func() {})
		for _, s := range []*site{p.east, p.west} {
			if status, _ := s.Status(); !status.Ready || status.Source != "east" {
				t.Fatalf("%s at the start: %+v", s.id, status)
			}
		}
		test(t, p)
	})
}

// after advances the virtual clock, and then calls f while the services wait.
func (p *pair) after(d time.Duration, f func()) {
	shell.Env{}.WaitFor(d)
	synctest.Wait()
	p.Lock()
	defer p.Unlock()
	f()
}

func (s *site) locked() func()     { s.pair.Lock(); return s.pair.Unlock }
func (s *site) ID() core.ClusterID { return s.id }
func (s *site) Env() shell.Env     { return shell.Env{} }
func (s *site) Now() core.Now {
	return core.Now{Mono: time.Now().UnixNano(), Wall: time.Now().UnixMilli()}
}
func (s *site) RunID() (core.Incarnation, bool) { return core.Incarnation{}, false }
func (s *site) key() core.MirrorKey             { return core.MirrorKey{Cluster: s.peer, Mirror: "dr"} }

func (s *site) gateKey() core.MirrorKey {
	return core.MirrorKey{Cluster: s.peer, Mirror: cmp.Or(s.gatedBy, "dr")}
}

func (s *site) Txn(ctx context.Context, txn journal.Txn) (journal.TxnResult, error) {
	defer s.locked()()
	if s.cutOff || s.readOnly && len(txn.Puts) > 0 {
		return journal.TxnResult{}, errors.New("no route")
	}
	return s.Coordinator.Txn(ctx, txn)
}

func (s *site) ReportContact(contact image.Contact) { defer s.locked()(); s.contact = contact }
func (s *site) ReportBehind(behind bool)            { defer s.locked()(); s.behind = behind }

func (s *site) Newest() *image.Image {
	defer s.locked()()
	img := image.Empty()
	img.FeatureLevel = image.FeatureLevel2
	for _, t := range s.described.Topics {
		img.Topics[t.Topic] = &image.Topic{ID: t.Topic, Name: t.Name, Partitions: make([]image.Partition, 1)}
		if s.tookOver {
			img.Topics[t.Topic].Partitions[0].TakeoverEpoch = 1
		}
	}
	if s.mirrored {
		img.Mirrors[orders1] = image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}
	}
	if s.copiesThird {
		img.Mirrors[orders1] = image.MirrorTopic{Mirror: "third", State: image.MirrorMirroring}
	}
	if s.stopped {
		img.Topics[orders1] = &image.Topic{ID: orders1, Name: "orders", Partitions: make([]image.Partition, 1)}
		img.Mirrors[orders1] = image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped}
	}
	if s.hasSecond {
		img.Mirrors[core.TopicID{2}] = image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}
	}
	if len(s.selector.Rules) > 0 {
		img.Patterns = []image.MirrorPatterns{{Key: s.key(), Witnessed: true, Selector: s.selector}}
	}
	if s.id == "east" {
		img.Topics[orders1] = &image.Topic{ID: orders1, Name: "orders", Partitions: make([]image.Partition, 1)}
		img.Patterns = []image.MirrorPatterns{{Key: s.key(), Released: s.alone, Witnessed: true, Selector: s.selector}}
		if s.handedOver {
			img.Topics[core.TopicID{2}] = &image.Topic{Name: "moved"}
			img.Sync[core.TopicID{2}] = image.Registrations{Fence: image.Fence{Moved: true, By: s.key()}}
		}
		if !s.alone {
			img.Sync[orders1] = image.Registrations{Gates: []image.Gate{{Key: s.gateKey(), Epoch: 1}}}
		}
		if s.deleted {
			delete(img.Topics, orders1)
			delete(img.Sync, orders1)
		}
	}
	img.Patterns = append(img.Patterns, s.thirdSite...)
	return img
}

func (s *site) UnclaimedAt(core.MirrorName) int64 {
	defer s.locked()()
	return s.unclaimedAt
}

func (s *site) Registrations() registration.Ledger {
	defer s.locked()()
	return registration.Ledger{LastEpoch: s.lastEpoch, Entries: map[registration.LedgerKey]registration.LedgerEntry{{Mirror: s.key(), Topic: orders1}: {Epoch: 1}}}
}

func (p *pair) lastContact() time.Time {
	if p.linkDown.IsZero() {
		return time.Now()
	}
	return p.linkDown
}

func (s *site) LeaderStatus(core.PartitionID) (broker.Status, bool) {
	defer s.locked()()
	gate := highwater.GateState{Key: s.gateKey(), Epoch: 1, Armed: s.pair.linkDown.IsZero(), LastReport: s.pair.lastContact().UnixNano()}
	if s.unheard {
		gate.LastReport = 0
	}
	if !s.pair.stalled.IsZero() {
		gate.HoldsSince = s.pair.stalled.UnixNano()
	}
	return broker.Status{View: &partition.View{IsLeader: true, HW: s.end, LEO: s.end}, Gates: &highwater.PublishGates{Gates: []highwater.GateState{gate}}}, !s.leaderless
}

// ToController is needed only for LOSSY replicas, which these sites do not have.
func (s *site) ToController() shell.Target[controller.Command] { return nil }

func (s *site) ToRegistration() shell.Target[registration.Command] {
	return shell.Route[registration.Command]{System: &shell.System{}, Send: func(_ core.RequestID, cmd registration.Command, reply func(any)) {
		defer s.locked()()
		if _, beat := cmd.(registration.BeginBeat); beat {
			reply(registration.BeatBegun{})
			return
		}
		s.alone, s.actedAt, s.releasedAs = true, time.Now(), s.contact
		reply(registration.ReleaseAnswered{})
	}}
}

func (s *site) ToMirror(core.MirrorName) shell.Target[mirror.Command] {
	return shell.Route[mirror.Command]{System: &shell.System{}, Send: func(_ core.RequestID, cmd mirror.Command, reply func(any)) {
		defer s.locked()()
		if _, rejoin := cmd.(mirror.DescribeBriefly); rejoin {
			reply(mirror.Described{Mirror: s.described})
			return
		}
		if move, ok := cmd.(mirror.MoveLeftovers); ok {
			reply(mirror.TopicsAnswered{Topics: []mirror.TopicResult{{Name: move.Topics[0].Name}}})
			return
		}
		if _, beat := cmd.(mirror.BeginBeat); beat {
			reply(mirror.BeatBegun{Exists: true, Witnessed: true, Source: s.peer, Timeout: timeout, Pairing: cmp.Or(s.ids, &mirror.Pairing{PeerUnnamed: true}), Alone: s.alone || s.diverged || s.id == "east",
				Diverged: s.diverged, Ahead: s.diverged,
				Patterns: pattern.Selection{}.Digest(), Silence: time.Since(s.pair.lastContact()),
				Heard: s.unready == "", Empty: s.stopped && !s.hasSecond || s.empty, SelectsStopped: s.reselected, Unready: s.unready, Handover: s.id == "west" && s.handedOver,
				ActingWriter: s.actingWriter, ClaimedMs: s.claimedMs, SinceEvidence: s.pair.unconfirmed(), Config: &mirror.SourceConfig{Settings: s.settings}})
			return
		}
		if stop, _ := cmd.(mirror.StopTopics); stop.Verb == mirror.VerbSwitchover {
			s.switchovers++ // and the source aborts it
		} else {
			s.alone, s.actedAt = true, time.Now()
		}
		reply(mirror.TopicsAnswered{})
	}}
}

func TestSourceReleasesWhenOnlyTheLinkIsDown(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown = time.Now() })
		p.after(time.Minute, func() {
			if took := p.east.actedAt.Sub(p.linkDown); took < timeout || took > timeout+time.Second || p.west.alone {
				t.Errorf("east released after %s; west took over: %v", took, p.west.alone)
			}
		})
		_, err := p.west.FailOver(t.Context(), mirror.StopTopics{}, false)
		if err == nil || !strings.Contains(err.Error(), "the source acknowledges records alone") {
			t.Errorf("the operator at west got %v", err)
		}
	})
}

func TestSecondCopyOfASiteStopsWriting(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		second := &site{id: "west", peer: "east", pair: p, Coordinator: p.west.Coordinator}
		second.Service = New(Options{Site: second, Mirror: "dr", Store: second, Log: slog.New(slog.DiscardHandler)})
		go second.Run(t.Context())
		p.after(time.Minute, func() {})
		if status, _ := second.Status(); !status.Clash || !strings.Contains(status.Reason, "another running copy of cluster west") {
			t.Errorf("the copy shows %+v", status)
		}
		if status, _ := p.west.Status(); !status.Ready {
			t.Errorf("west shows %+v", status)
		}
		p.after(0, func() { p.west.cutOff, p.east.cutOff, p.linkDown = true, true, time.Now() })
		p.after(time.Minute, func() {
			if second.alone {
				t.Error("the copy took over once west was silent")
			}
		})
	})
}

func TestRestoredSourceDoesNotWithdrawItsRelease(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown = time.Now() })
		p.after(2*timeout, func() { p.east.cutOff = true })
		restored := &site{id: "east", peer: "west", pair: p, Coordinator: p.east.Coordinator, leaderless: true}
		restored.Service = New(Options{Site: restored, Mirror: "dr", Store: restored, Log: slog.New(slog.DiscardHandler)})
		go restored.Run(t.Context())
		p.after(3*time.Second, func() { restored.cutOff = true })
		p.after(time.Minute, func() {
			if !p.east.alone || p.west.alone {
				t.Errorf("east released: %v; west took over: %v", p.east.alone, p.west.alone)
			}
		})
	})
}

func TestDestinationLeavesALivingSourceAlone(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		// Without a leader's report, the source has no reason to release.
		p.after(0, func() { p.linkDown, p.east.leaderless = time.Now(), true })
		p.after(time.Minute, func() {
			if p.east.alone || p.west.alone {
				t.Errorf("east released: %v; west took over: %v", p.east.alone, p.west.alone)
			}
		})
	})
}

func TestSourceReleasesADestinationThatStoresNothing(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.stalled = time.Now() })
		p.after(timeout+time.Second, func() {
			if !p.east.alone {
				t.Error("east has not released")
			}
		})
	})
}

func TestIsolatedSourceClosesBeforeTheDestinationTakesOver(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff = time.Now(), true })
		p.after(timeout+3*time.Second/4, func() {
			if p.east.contact != image.Isolated || p.west.alone {
				t.Errorf("east's contact is %v; west took over: %v", p.east.contact, p.west.alone)
			}
		})
		p.after(3*time.Second, func() {
			if !p.west.alone {
				t.Error("west has not taken over")
			}
			p.east.cutOff = false
		})
		p.after(time.Minute, func() {
			if p.east.alone || p.east.contact != image.Isolated {
				t.Errorf("back at the witness, east released: %v; its contact is %v", p.east.alone, p.east.contact)
			}
		})
	})
}

func TestIsolationEndsBeforeTheRelease(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff, p.west.cutOff = time.Now(), true, true })
		p.after(2*timeout+100*time.Millisecond, func() { p.east.cutOff = false })
		if _, err := p.east.Release(t.Context(), registration.ReleaseMirror{}); err != nil {
			t.Fatal(err)
		}
		p.after(0, func() {
			if p.east.releasedAs != image.InContact {
				t.Errorf("east released with the contact %v", p.east.releasedAs)
			}
		})
	})
}

func TestNobodyDecidesWithoutTheWitness(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff = time.Now(), true })
		p.after(2*time.Second, func() { p.west.cutOff = true })
		p.after(time.Minute, func() { p.west.cutOff = false })
		// The source gets a whole timeout to reach the witness too.
		p.after(timeout, func() {
			if p.east.alone || p.west.alone {
				t.Errorf("east released: %v; west took over: %v", p.east.alone, p.west.alone)
			}
		})
		if status, _ := p.east.Status(); status.Ready || !strings.Contains(status.Reason, "cannot read the witness (no route)") {
			t.Errorf("east's status: %+v", status)
		}
		p.after(4*time.Second, func() {
			if !p.west.alone {
				t.Error("west has not taken over")
			}
		})
	})
}
