package routing

import (
	"sync"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

var (
	ordersID, logs = core.TopicID{1}, core.TopicID{2}
	dr             = core.MirrorKey{Cluster: "west", Mirror: "dr"}
	failback       = core.MirrorKey{Cluster: "east", Mirror: "dr-failback"}
	north          = core.MirrorKey{Cluster: "north", Mirror: "other"}
)

// site implements Site. It starts with the topics orders and logs, which no mirror has.
type site struct {
	mu     sync.Mutex
	img    *image.Image
	ledger registration.Ledger
}

func newSite() *site {
	s := &site{img: image.Empty(), ledger: registration.Ledger{Entries: map[registration.LedgerKey]registration.LedgerEntry{}}}
	s.apply(image.TopicChanged{Topic: image.Topic{ID: ordersID, Name: "orders", Partitions: make([]image.Partition, 1)}})
	s.apply(image.TopicChanged{Topic: image.Topic{ID: logs, Name: "logs", Partitions: make([]image.Partition, 1)}})
	return s.contact(image.InContact)
}

func (s *site) Newest() *image.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.img
}

func (s *site) Registrations() registration.Ledger { return s.ledger }

func (s *site) apply(f image.Fact) *site {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.img = image.Apply(s.img, f)
	return s
}

func (s *site) contact(c image.Contact) *site { return s.apply(image.ContactChanged{Contact: c}) }

func (s *site) entry(key core.MirrorKey, id core.TopicID, e registration.LedgerEntry) *site {
	s.ledger.Entries[registration.LedgerKey{Mirror: key, Topic: id}] = e
	return s
}

func (s *site) gated(key core.MirrorKey, id core.TopicID) *site {
	s.apply(image.RegistrationsChanged{ID: id, Registrations: image.Registrations{Gates: []image.Gate{{Key: key}}}})
	return s.entry(key, id, registration.LedgerEntry{Epoch: 1})
}

func (s *site) fenced(id core.TopicID, moved bool) *site {
	r := s.gated(dr, id).img.Sync[id]
	r.Fence = image.Fence{Number: 1, Moved: moved, By: dr}
	return s.apply(image.RegistrationsChanged{ID: id, Registrations: r})
}

func (s *site) mirrored(name core.MirrorName, id core.TopicID, state image.MirrorState) *site {
	return s.apply(image.MirrorTopicChanged{ID: id, Topic: image.MirrorTopic{Mirror: name, State: state}})
}

func (s *site) patterns(rules ...pattern.Rule) *site {
	return s.apply(image.PatternsChanged{Mirrors: []image.MirrorPatterns{{Key: dr, Witnessed: true, Selector: pattern.Selection{Rules: rules}.Compile()}}})
}

func (s *site) leftOut(id core.TopicID) *site {
	s.apply(image.RegistrationsChanged{ID: id, Registrations: image.Registrations{Settled: []core.MirrorKey{dr}}})
	return s.entry(dr, id, registration.LedgerEntry{}).patterns(pattern.Rule{Pattern: "new.*", Action: pattern.Sync})
}

func TestWhichSiteIsActive(t *testing.T) {
	released, unregistered := registration.LedgerEntry{Released: 1}, registration.LedgerEntry{}
	everything := pattern.Rule{Pattern: ".*", Action: pattern.Sync}
	unwitnessed := image.PatternsChanged{Mirrors: []image.MirrorPatterns{{Key: dr, Selector: pattern.Selection{Rules: []pattern.Rule{everything}}.Compile()}}}
	deleted := image.MirrorTopicChanged{ID: logs, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring, Deleted: true}}
	stopped := image.MirrorTopicChanged{ID: ordersID, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Standby: true}}
	stoppedThird := stopped
	stoppedThird.Topic.Mirror = "other"
	oldCopy := image.TopicChanged{Topic: image.Topic{ID: logs, Name: core.OldCopyName("logs", logs), Partitions: make([]image.Partition, 1)}}
	takenOver := image.PartitionChanged{ID: core.PartitionID{Topic: ordersID}, Partition: image.Partition{TakeoverEpoch: 1024}}
	for _, test := range []struct {
		name string
		site *site
		want action
	}{
		{"no mirror", newSite(), closePort},
		{"only another mirror", newSite().gated(north, ordersID), closePort},
		{"patterns but no topic", newSite().patterns(everything), openPort},
		{"patterns that select only a third site's copy", newSite().patterns(everything).mirrored("other", ordersID, image.MirrorMirroring), closePort},
		{"patterns at a source that has lost its data", newSite().apply(unwitnessed), closePort},
		{"isolated source without a topic", newSite().patterns(everything).contact(image.Isolated), closePort},
		{"isolated site with only ASYNC patterns", newSite().patterns(pattern.Rule{Pattern: ".*", Action: pattern.Async}).contact(image.Isolated), closePort},
		{"source of a topic that is left out", newSite().leftOut(ordersID), openPort},
		{"the same in isolation", newSite().leftOut(ordersID).contact(image.Isolated), closePort},
		{"the same at a standby", newSite().leftOut(ordersID).patterns().contact(image.Following), closePort},
		{"the same if the patterns select it again", newSite().leftOut(ordersID).patterns(everything).contact(image.Isolated), openPort},
		{"stopped beside a released topic that is left out", newSite().leftOut(logs).entry(dr, logs, released).patterns().apply(stopped), closePort},
		{"retired patterns", newSite().patterns(), closePort},
		{"source", newSite().gated(dr, ordersID), openPort},
		{"source that copies other topics", newSite().gated(dr, ordersID).mirrored("other", logs, image.MirrorMirroring), openPort},
		{"isolated source", newSite().gated(dr, ordersID).contact(image.Isolated), closePort},
		{"restarted source", newSite().gated(dr, ordersID).contact(image.ContactUnknown), keepPort},
		{"released source", newSite().entry(dr, ordersID, released).contact(image.Isolated), openPort},
		{"source made ASYNC", newSite().entry(dr, ordersID, unregistered).contact(image.ContactUnknown), openPort},
		{"source in a switchover", newSite().fenced(ordersID, false), openPort},
		{"former source", newSite().fenced(ordersID, true).patterns(everything), closePort},
		{"former source with a released old copy", newSite().fenced(ordersID, true).apply(oldCopy).entry(dr, logs, released), closePort},
		{"former source with a topic left behind", newSite().fenced(ordersID, true).entry(dr, logs, unregistered), closePort},
		{"half-moved source", newSite().fenced(ordersID, true).gated(dr, logs), openPort},
		{"half-moved source after a release", newSite().fenced(ordersID, true).entry(dr, logs, released), openPort},
		{"the same while its patterns are registered", newSite().fenced(ordersID, true).entry(dr, logs, released).patterns(everything), openPort},
		{"the same after its patterns have ended", newSite().fenced(ordersID, true).entry(dr, logs, released).patterns(), closePort},
		{"the same if the other site has stopped the topic", newSite().fenced(ordersID, true).entry(dr, logs, released).patterns(everything, pattern.Rule{Pattern: "logs", Action: pattern.Skip}), closePort},
		{"destination", newSite().mirrored("dr", ordersID, image.MirrorMirroring), closePort},
		{"half-moved destination", newSite().mirrored("dr", ordersID, image.MirrorStopped).mirrored("dr", logs, image.MirrorStopping), closePort},
		{"failed over", newSite().mirrored("dr", ordersID, image.MirrorStopped).contact(image.ContactUnknown), openPort},
		{"failed over with the copy of a deleted topic", newSite().mirrored("dr", ordersID, image.MirrorStopped).apply(deleted), openPort},
		{"stopped without force", newSite().apply(stopped), closePort},
		{"stopped without force beside a topic that has left the pair", newSite().apply(stopped).entry(dr, logs, unregistered), closePort},
		{"the same, and the other site follows again", newSite().apply(stopped).entry(dr, logs, unregistered).patterns(everything), openPort},
		{"stopped without force beside a topic that has failed over", newSite().apply(stopped).mirrored("dr", logs, image.MirrorStopped), openPort},
		{"stopped without force, and the other site has only patterns", newSite().apply(stopped).patterns(everything), closePort},
		{"a third site's mirror stopped without force", newSite().apply(stoppedThird).patterns(everything), closePort},
		{"stopped without force after a takeover without topics", newSite().apply(stoppedThird).contact(image.TookOverEmpty), closePort},
		{"stopped without force, and then followed", newSite().apply(stopped).gated(dr, ordersID), openPort},
		{"released before it became a copy, and stopped without force", newSite().apply(stoppedThird).entry(dr, ordersID, registration.LedgerEntry{Released: 1, Yielded: true}).patterns(everything), closePort},
		{"stopped without force, followed and released", newSite().apply(stopped).entry(dr, ordersID, released).patterns(everything), openPort},
		{"the same after a restore has ended the other site's patterns", newSite().apply(stopped).entry(dr, ordersID, released).patterns(), openPort},
		{"failed over beside a former topic that a third site now writes", newSite().mirrored("dr", ordersID, image.MirrorStopped).entry(dr, logs, unregistered).mirrored("other", logs, image.MirrorMirroring), openPort},
		{"only a former topic that a third site now writes", newSite().patterns(everything).entry(dr, logs, unregistered).mirrored("other", logs, image.MirrorMirroring), closePort},
		{"failed over, mirror deleted", newSite().apply(takenOver), openPort},
		{"isolated during a failback", newSite().mirrored("dr", ordersID, image.MirrorStopped).gated(failback, ordersID).contact(image.Isolated), closePort},
		{"catching up in a failback", newSite().mirrored("dr-failback", ordersID, image.MirrorMirroring).patterns(everything), closePort},
		{"catching up under another name", newSite().entry(dr, ordersID, unregistered).mirrored("back", ordersID, image.MirrorMirroring).patterns(everything), closePort},
		{"failed back under another name", newSite().entry(dr, ordersID, unregistered).mirrored("back", ordersID, image.MirrorStopped), openPort},
	} {
		if got := judge("dr", test.site.img, test.site.ledger); got.action != test.want {
			t.Errorf("%s: got %+v, want action %d", test.name, got, test.want)
		}
	}
}

func TestOnlyACopyByAnotherMirrorKeepsTheListenerClosed(t *testing.T) {
	s := newSite().entry(dr, ordersID, registration.LedgerEntry{}).mirrored("other", ordersID, image.MirrorMirroring)
	if CopyAfterTakeover("dr", s.img, s.ledger) == "" {
		t.Error("a site whose only topic follows a third site could take over")
	}
	if s.mirrored("dr", ordersID, image.MirrorMirroring); CopyAfterTakeover("dr", s.img, s.ledger) != "" {
		t.Error("a copy of the pair counts as a third site's")
	}
	if s.mirrored(dr.Mirror.Failback(), ordersID, image.MirrorMirroring); CopyAfterTakeover("dr", s.img, s.ledger) == "" {
		t.Error("a site with a copy by the failback mirror could take over")
	}
}

func TestSiteServesAloneByAThirdSitesMirror(t *testing.T) { // V26
	takenOver := func() *site {
		return newSite().entry(dr, ordersID, registration.LedgerEntry{}).mirrored(north.Mirror, ordersID, image.MirrorStopped)
	}
	for name, c := range map[string]struct {
		site *site
		want core.MirrorName
	}{
		"a former topic of the pair": {takenOver(), north.Mirror},
		"beside a gated topic":       {takenOver().gated(dr, logs), ""},
		"at a standby":               {takenOver().mirrored(dr.Mirror, logs, image.MirrorMirroring), ""},
		"a topic outside the pair":   {newSite().mirrored(north.Mirror, ordersID, image.MirrorStopped), ""},
	} {
		if got := ServesAloneBy(dr.Mirror, c.site.img, c.site.ledger); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTakeoverWithoutPatternsMayBeThePairs(t *testing.T) { // V26
	s := newSite()
	s.img.Mirrors[ordersID] = image.MirrorTopic{Mirror: north.Mirror, State: image.MirrorStopped, Era: 1}
	if got := TookOverUnpairedBy(dr.Mirror, s.img); got != north.Mirror {
		t.Errorf("without patterns, got %q", got)
	}
	if got := TookOverUnpairedBy(dr.Mirror, s.patterns(pattern.Rule{Pattern: "logs", Action: pattern.Sync}).img); got != "" {
		t.Errorf("with patterns that leave the topic out, got %q", got)
	}
}

func TestOnlyFormerTopicsOfThePairAreCopiedForIt(t *testing.T) {
	takenOver := image.PartitionChanged{ID: core.PartitionID{Topic: ordersID}, Partition: image.Partition{TakeoverEpoch: 1024}}
	for s, want := range map[*site]bool{newSite(): false, newSite().apply(takenOver): true, newSite().entry(dr, ordersID, registration.LedgerEntry{}): true,
		newSite().patterns(pattern.Rule{Pattern: ".*", Action: pattern.Sync}): true} {
		s.mirrored("other", ordersID, image.MirrorMirroring)
		if got := CopiesForPair("dr", "other", s.img, s.ledger); got != want {
			t.Errorf("with the ledger %v: %v, want %v", s.ledger.Entries, got, want)
		}
	}
}

func TestTopicThatThePairLeftOutMakesNoWriter(t *testing.T) { // V44
	for name, row := range map[string]struct {
		site   *site
		writes bool
	}{
		"the only topic was left out":  {newSite().leftOut(ordersID), false},
		"another topic is SYNC":        {newSite().leftOut(ordersID).gated(dr, logs), true},
		"the patterns select it again": {newSite().leftOut(ordersID).patterns(pattern.Rule{Pattern: "orders", Action: pattern.Sync}), true},
	} {
		img, ledger := row.site.img, row.site.ledger
		writes, byPatterns := WritesForPair(dr.Mirror, img, ledger), OpensByPatterns(dr.Mirror, img, ledger)
		if writes != row.writes || byPatterns == row.writes || !HasWritableTopic(dr.Mirror, img, ledger) {
			t.Errorf("%s: writes for the pair: %t; opens by its patterns alone: %t", name, writes, byPatterns)
		}
	}
}
