package witness

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

func TestRestoredLoneWriterLearnsOfATakeoverFromTheOtherSite(t *testing.T) {
	for _, test := range []struct {
		verb      mirror.Verb
		err       error
		forgotten int64 // registrations that the site has lost
		behind    bool
	}{{mirror.VerbSwitchover, nil, 0, true}, {mirror.VerbFailover, nil, 0, false}, {mirror.VerbFailover, nil, 1, true}, {mirror.VerbSwitchover, io.EOF, 0, false}} {
		run(t, func(t *testing.T, p *pair) {
			p.west.stop()
			p.east.stop()
			p.after(0, func() {
				p.east.contact, p.east.alone, p.east.selector = image.ContactUnknown, true, everything.Compile()
			})
			describe := func(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
				remote, _ := describesTakeover(test.verb, 1, nil)(ctx, config)
				remote.Mirrors[0].Topics[0].RegistrationEpoch = int64(p.east.Registrations().LastEpoch) + test.forgotten
				return remote, test.err
			}
			east := New(Options{Site: p.east, Store: p.east, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)})
			go east.Run(t.Context())
			img := p.east.Newest()
			p.after(timeout, func() { img.Contact = p.east.contact })
			img.Names["orders"] = orders1
			emptied := image.Empty()
			emptied.FeatureLevel, emptied.Contact = img.FeatureLevel, img.Contact
			if east.HoldsDeletion(img, emptied, "orders") != test.behind || east.HoldsDeletion(img, emptied, "unknown") {
				t.Errorf("%+v: the deletion of its last topic is held: %t", test, !test.behind)
			}
			if why := east.Withholds(img, orders1); (why != "") != test.behind || east.HoldsChange(img, "") != test.behind {
				t.Errorf("%+v: a write gets %q", test, why)
			}
		})
	}
}

func TestRestartedSourceAsksTheOtherSiteBeforeItReleases(t *testing.T) { // V20
	for _, test := range []struct {
		era      int64
		err      error
		releases bool
	}{{1, nil, false}, {0, nil, true}, {1, io.EOF, true}} {
		run(t, func(t *testing.T, p *pair) {
			p.west.stop()
			p.east.stop()
			p.after(0, func() { p.linkDown = time.Now() })
			describe := describesTakeover(mirror.VerbFailover, test.era, test.err)
			go New(Options{Site: p.east, Store: p.east, Mirror: "dr", Admin: Admin{DescribePeer: describe}, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
			p.after(2*timeout, func() {
				if p.east.alone != test.releases || (p.east.contact == image.InContact) != test.releases {
					t.Errorf("%+v: released: %t, contact: %v", test, p.east.alone, p.east.contact)
				}
			})
		})
	}
}

func TestSiteWithoutItsWitnessTakesNothingFromAThirdOneBesideAWriter(t *testing.T) { // V26
	describe := func(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
		remote, err := describesTakeover(mirror.VerbFailover, 1, nil)(ctx, config)
		remote.Failover = &messages.DescribeClusterMirrorsResponseFailover{MirrorName: "dr"} // it runs without its witness too
		return remote, err
	}
	east := &site{pair: &pair{}, id: "east", described: mirror.Description{Exists: true, SourceCluster: "west"}}
	if New(Options{Site: east, Mirror: "dr", Admin: Admin{DescribePeer: describe}}).AskBeforeTakeover(t.Context(), mirror.Description{Mirror: "third", SourceCluster: "north"}) == "" {
		t.Error("the takeover is allowed")
	}
}

func TestSiteWithoutItsWitnessTakesNothingFromAThirdOneIfItsPeerIsSilent(t *testing.T) { // V26
	east := &site{pair: &pair{}, id: "east", described: mirror.Description{Exists: true, SourceCluster: "west"}}
	admin := Admin{DescribePeer: describesTakeover(mirror.VerbStop, 0, context.DeadlineExceeded)}
	if New(Options{Site: east, Mirror: "dr", Admin: admin}).AskBeforeTakeover(t.Context(), mirror.Description{Mirror: "third", SourceCluster: "north"}) == "" {
		t.Error("the takeover is allowed")
	}
}

func TestSiteAsksAQuietPeerBeforeItTakesOverFromAThirdSite(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		p.east.stop()
		p.after(3*period(timeout), func() {})
		if !p.west.MustAskPeer() || p.west.LacksWitness() {
			t.Errorf("west must ask: %t; it lacks the witness: %t", p.west.MustAskPeer(), p.west.LacksWitness())
		}
		p.after(0, func() {
			p.west.described = mirror.Description{Exists: true, SourceCluster: "east"}
			p.west.Admin.DescribePeer = describesTakeover(mirror.VerbStop, 0, context.DeadlineExceeded)
		})
		if why := p.west.AskBeforeTakeover(t.Context(), mirror.Description{Mirror: "third", SourceCluster: "north"}); why != "" {
			t.Errorf("with east lost: %s", why)
		}
	})
}

func TestPeerThatTookAWantedTopicByAnotherMirrorIsAWriter(t *testing.T) { // V26
	remote, _ := describesTakeover(mirror.VerbFailover, 1, nil)(t.Context(), nil)
	remote.Mirrors[0].MirrorName = "third"
	for wanted, writes := range map[core.TopicID]bool{orders1: true, {2}: false} {
		if got := writesAfterTakeover(remote, "dr", []mirror.TopicDescription{{Topic: wanted}}); got != writes {
			t.Errorf("with topic %v wanted, the other site counts as a writer: %t", wanted, got)
		}
	}
}

func TestStandbyFailsOverNoTopicOfThePairFromAThirdSite(t *testing.T) { // V26
	third := mirror.Description{SourceCluster: "north", Topics: []mirror.TopicDescription{{Name: "payments", Phase: mirror.Async}}}
	for _, c := range []struct {
		own              []mirror.Phase
		selected, refuse bool
	}{{[]mirror.Phase{mirror.Sync}, true, true}, {[]mirror.Phase{mirror.Sync}, false, false}, {[]mirror.Phase{mirror.Stopped}, true, false}, {nil, true, true}} {
		own := mirror.Description{SourceCluster: "east"}
		for _, phase := range c.own {
			own.Topics = append(own.Topics, mirror.TopicDescription{Name: "orders", Phase: phase})
		}
		own.Patterns.Selection = everything
		west := New(Options{Site: &site{pair: &pair{}, id: "west", described: own}, Mirror: "dr"})
		for _, verb := range []mirror.Verb{mirror.VerbFailover, mirror.VerbSwitchover} {
			ofPair, why := west.CheckAtStandby(t.Context(), third, verb, func(string) bool { return c.selected })
			if ofPair != c.refuse || (why != "") != (c.refuse && verb == mirror.VerbFailover) {
				t.Errorf("%s, %+v: a topic of the pair: %t; refusal %q", verb, c, ofPair, why)
			}
		}
	}
}

func describesTakeover(verb mirror.Verb, era int64, err error) func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
	return func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
		topic := peerTopic{TopicName: "orders", TopicId: orders1, Phase: mirror.Stopped.String(), Verb: verb.String(), Era: era}
		return &messages.DescribeClusterMirrorsResponse{Mirrors: []messages.DescribeClusterMirrorsResponseMirror{{MirrorName: "dr", Topics: []peerTopic{topic}}}}, err
	}
}

func TestStandbyWithTopicsDropsThePatternsOfItsWriter(t *testing.T) { // V44
	s := &site{pair: &pair{}, id: "west", peer: "east", selector: everything.Compile(), mirrored: true}
	l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
	l.peerID = s.peer
	for _, c := range []struct{ follows, restored, ended bool }{{ended: true}, {follows: true}, {restored: true}} {
		var b observation
		b.peer.Destination.Alone, b.peer.History.Behind = !c.follows, c.restored
		if got := l.hasEndedPatterns(b); got != c.ended {
			t.Errorf("%+v: the patterns have ended: %t", c, got)
		}
	}
}

// droppingSite counts the commands that end the other site's patterns.
type droppingSite struct {
	*site
	drops *int
}

func (s droppingSite) ToRegistration() shell.Target[registration.Command] {
	return shell.Route[registration.Command]{System: &shell.System{}, Send: func(_ core.RequestID, _ registration.Command, reply func(any)) {
		*s.drops++
		reply(registration.PatternsAnswered{})
	}}
}

func TestRejoinDropsThePatternsOfTheNewWriter(t *testing.T) { // V44
	for want, include := range [][]string{{"orders.*"}, nil} {
		s := droppingSite{&site{pair: &pair{}, id: "west", peer: "east", selector: everything.Compile(), mirrored: true}, new(int)}
		s.described = mirror.Description{SourceCluster: "east", Include: []string{"orders.*"}}
		remote := &messages.DescribeClusterMirrorsResponse{Mirrors: []messages.DescribeClusterMirrorsResponseMirror{{MirrorName: "dr", IncludePatterns: include}}}
		if err := New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()).dropAfterRejoin(t.Context(), remote); err != nil || *s.drops != want {
			t.Errorf("with the patterns %q at the other site, they were dropped %d times (%v)", include, *s.drops, err)
		}
	}
}

func TestRejoinEndsTheNewsOfATakeover(t *testing.T) { // V44
	s := &site{pair: &pair{}, id: "west", peer: "east"}
	service := New(Options{Site: s, Mirror: "dr", Store: s, Admin: Admin{DescribePeer: describesTakeover(mirror.VerbSwitchover, 1, io.EOF)}})
	term := service.newTerm(t.Context())
	term.peerTookOverEmpty, s.described.Exists = true, true
	for _, include := range [][]string{nil, {"orders.*"}} {
		s.described.Include = include
		if err := term.rejoin(nil, time.Now(), 0); !errors.Is(err, io.EOF) || term.awaitsPatterns() != (include == nil) {
			t.Errorf("with the patterns %q, the site awaits patterns: %t (%v)", include, term.awaitsPatterns(), err)
		}
	}
}

func TestRejoinLeavesATopicThatAnOperatorHasStopped(t *testing.T) { // V12
	s := &site{pair: &pair{}, id: "west", peer: "east"}
	term := New(Options{Site: s, Mirror: "dr", Store: s, Admin: Admin{DescribePeer: describesTakeover(mirror.VerbSwitchover, 1, io.EOF)}}).newTerm(t.Context())
	s.described.Exists, s.described.Include = true, []string{"orders.*"}
	topics := map[string]admin.RejoinTopic{"orders": {Side: standing.Side{Holds: standing.HoldsWritable}}}
	for verb, rejoins := range map[mirror.Verb]bool{mirror.VerbStop: false, mirror.VerbFailover: true} {
		s.described.Topics = []mirror.TopicDescription{{Name: "orders", Phase: mirror.Stopped, Verb: verb}}
		if err := term.rejoin(topics, time.Now(), 0); errors.Is(err, io.EOF) != rejoins {
			t.Errorf("after a %s, the rejoin gives %v", verb, err)
		}
	}
}

func TestSiteLacksItsWitnessWhileItCannotReadIt(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		for _, cutOff := range []bool{false, true, false} {
			p.after(0, func() { p.east.cutOff = cutOff })
			p.after(2*timeout, func() {})
			if p.east.LacksWitness() != cutOff {
				t.Errorf("cut off: %v, but east says the opposite", cutOff)
			}
		}
	})
}

func TestRestoredStandbyDoesNotReleaseASilentWriter(t *testing.T) { // V20
	for wasStandby, want := range map[bool]bool{true: true, false: false} {
		l := &loop{term: &term{Service: New(Options{Site: &site{pair: &pair{}, id: "east"}, Mirror: "dr"})}}
		l.history.Behind, l.history.WasStandby = true, wasStandby
		if why := l.refuseAfterTakeover(observation{}); (why != "") != want {
			t.Errorf("it was the standby: %v; got %q", wasStandby, why)
		}
	}
}

func TestSiteLacksItsWitnessIfThatHasLostThePeersEntry(t *testing.T) { // V26
	old, recent := orders.WitnessBeat{Run: "west", Beat: 1}, orders.WitnessBeat{Run: "west", Beat: 9}
	for name, c := range map[string]struct {
		peer          orders.WitnessBeat
		broken, lacks bool
	}{
		"intact":                      {peer: old},
		"emptied":                     {lacks: true},
		"restored":                    {peer: old, broken: true, lacks: true},
		"restored, and written since": {peer: recent, broken: true},
	} {
		s := &site{pair: &pair{}, id: "east"}
		service := New(Options{Site: s, Mirror: "dr", Store: s})
		service.term = &term{Service: service, timeout: time.Hour}
		l := &loop{term: service.term, series: orders.WitnessSeries{Confirmed: 1, PeerAtStart: old, Broken: c.broken}}
		if l.noteWriter("west", orders.WitnessEntry{WitnessBeat: c.peer}, false); service.LacksWitness() != c.lacks {
			t.Errorf("%s: the site asks the other one: %t", name, !c.lacks)
		}
	}
}

func TestPatternsThatSelectAForgottenTakeoverForbidARelease(t *testing.T) { // V3
	for _, c := range []struct{ takenOver, selected bool }{{true, true}, {true, false}, {false, true}} {
		s := &site{pair: &pair{}, id: "west", peer: "east", tookOver: c.takenOver}
		if s.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders"}}; c.selected {
			s.described.Patterns.Selection = everything
		}
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		if got, _ := l.selectsOwnTakeover(t.Context()); got != (c.takenOver && c.selected) {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestDivergedStandbyStopsFollowingWithTheBeatOfItsFailover(t *testing.T) { // V21
	for _, sourceAlone := range []bool{false, true} {
		l := newLoop(New(Options{Site: &site{pair: &pair{}, id: "west", peer: "east"}, Mirror: "dr"}).newTerm(t.Context()))
		var b observation
		b.own.Run, b.peer.Run, b.peer.Source.Alone = "west", "east", sourceAlone
		b.next.Destination = orders.WitnessClaim{Alone: true, Diverged: true}
		if entry, refusal := l.announce(b, &request{kind: failover}, core.Consent{}); entry.Destination.Follows() != sourceAlone {
			t.Errorf("with the refusal %q, the entry has %+v", refusal, entry.Destination)
		}
	}
}

func TestConfirmedLogsDoNotClearASiteThatStillWritesATakenTopic(t *testing.T) { // V21
	for verb, cleared := range map[mirror.Verb]bool{mirror.VerbFailover: false, mirror.VerbStop: true} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Mirror: "dr", Admin: Admin{DescribePeer: describesTakeover(verb, 1, nil)}}).newTerm(t.Context()))
		img := image.Empty()
		img.Topics[orders1], img.Names["orders"] = &image.Topic{ID: orders1, Name: "orders", Partitions: make([]image.Partition, 1)}, orders1
		img.Sync[orders1] = image.Registrations{Settled: []core.MirrorKey{s.key()}}
		img.Patterns = []image.MirrorPatterns{{Key: s.key(), Witnessed: true, Selector: pattern.Selection{Rules: []pattern.Rule{{Pattern: "other", Action: pattern.Sync}}}.Compile()}}
		b := observation{mirror: mirror.BeatBegun{Alone: true, Timeout: timeout, Config: &mirror.SourceConfig{}}}
		b.peer.Run, l.history.followed = "west", followedBeats
		if got := l.caughtUp(b, img, s.key()); got != cleared {
			t.Errorf("after a %s at the other site, the site has recovered: %t", verb, got)
		}
	}
}

func TestRestoredSiteRejoinsWithATopicThatIsOlderThanThePatterns(t *testing.T) { // V21
	for id, taken := range map[core.TopicID]bool{orders1: true, {9}: false} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Mirror: "dr", Admin: Admin{DescribePeer: describesTakeover(mirror.VerbFailover, 1, nil)}}).newTerm(t.Context()))
		l.doubt, l.peerAloneSince = behindText, time.Now().Add(-2*timeout)
		img := image.Empty()
		img.Topics[id], img.Names["orders"] = &image.Topic{ID: id, Name: "orders", Partitions: make([]image.Partition, 1)}, id
		b := observation{mirror: mirror.BeatBegun{Timeout: timeout, Config: &mirror.SourceConfig{}}}
		b.peer.Destination.Alone = true
		if recovered, rejoining := l.caughtUp(b, img, s.key()), l.superseded(img); recovered == taken || (len(rejoining) == 1) != taken {
			t.Errorf("the other site has taken this topic over: %t; recovered: %t; it rejoins with %v", taken, recovered, rejoining)
		}
	}
}

func TestDeletingTheMirrorDoesNotClearARestoredSite(t *testing.T) { // V21
	for _, peerFollows := range []bool{false, true} {
		s := &site{id: "west", peer: "east", pair: &pair{}, tookOver: true, disk: disk{lastEpoch: 1}}
		s.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders"}}
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		own := orders.WitnessEntry{Site: "old", History: orders.WitnessHistory{Registered: 1, Behind: true}}
		l.compareUnpaired(own, orders.WitnessEntry{Peer: "old", Destination: orders.WitnessClaim{Alone: !peerFollows}})
		// It stays so when --pair creates the mirror again.
		if l.noteSuccessor(observation{}); l.unpaired.behind == peerFollows || l.history.outlived == peerFollows {
			t.Errorf("the other site follows: %t; behind %t, and with a new mirror %t", peerFollows, l.unpaired.behind, l.history.outlived)
		}
	}
}

func TestWipedSiteTakesNothingFromAThirdOneWithoutTheWitness(t *testing.T) { // V26
	for _, read := range []bool{true, false} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		east := New(Options{Site: s, Store: s, Mirror: "dr"})
		if east.term = east.newTerm(t.Context()); read {
			east.term.keysReadAt = time.Now()
		}
		if why := east.AskBeforeTakeover(t.Context(), mirror.Description{Mirror: "third", SourceCluster: "north"}); (why == "") != read {
			t.Errorf("it has read the witness: %t; the refusal is %q", read, why)
		}
	}
}

func TestWipedSiteWithoutItsWitnessLeavesTheThirdSiteAlone(t *testing.T) { // V26
	for lastEpoch, refused := range map[core.RegistrationEpoch]bool{0: true, 1: false} {
		east := New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west", lastEpoch: lastEpoch}, Mirror: "dr"})
		if why := east.RefuseTakeover("third", "north", false); (why != "") != refused {
			t.Errorf("its last registration is %d; the refusal is %q", lastEpoch, why)
		}
	}
}

func TestReportShowsAWipedSiteItsPeer(t *testing.T) { // V26
	for name, refused := range map[core.MirrorName]bool{"dr": true, "another": false} {
		east := New(Options{Site: unpaired{unmirrored{&site{pair: &pair{}, id: "east", peer: "west"}}}, Mirror: "dr"})
		east.NotePeer(core.MirrorKey{Cluster: "west", Mirror: name})
		if why := east.RefuseTakeover("third", "north", false); (why != "") != refused {
			t.Errorf("after a report of mirror %s, the refusal is %q", name, why)
		}
	}
}

func TestSourceOfAWipedStandbyCountsAsAWriter(t *testing.T) { // V26
	source := orders.WitnessEntry{Peer: "old", Source: orders.WitnessClaim{Settled: true}}
	for _, tookOver := range []bool{false, true} {
		if got := servesWithout(source, orders.WitnessEntry{Site: "old", Destination: orders.WitnessClaim{Alone: tookOver}}); got == tookOver {
			t.Errorf("the standby had taken over: %t; its source counts as a writer: %t", tookOver, got)
		}
	}
}

func TestPartlyRejoinedSiteStaysBehindWhileItHasAGate(t *testing.T) { // V21
	for _, gated := range []bool{true, false} {
		s := &site{pair: &pair{}, id: "east", peer: "west", deleted: !gated}
		var b observation
		b.peer.Destination.Alone = true
		if recovered := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context())).caughtUp(b, s.Newest(), s.key()); recovered == gated {
			t.Errorf("a topic from its backup waits for the other site: %t; recovered: %t", gated, recovered)
		}
	}
}

func TestPartlyRejoinedSiteRefusesAnOperatorsFailover(t *testing.T) { // V21
	for _, behind := range []bool{true, false} {
		l := newLoop(New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west"}, Mirror: "dr"}).newTerm(t.Context()))
		var b observation
		b.own.Run, b.peer.Run, b.next.Destination.Problem, l.history.Behind = "east", "west", "orders is not a copy", behind
		if _, refusal := l.announce(b, &request{kind: failover}, core.Consent{}); (refusal != "") != behind {
			t.Errorf("behind: %t; the failover is refused with %q", behind, refusal)
		}
	}
}
