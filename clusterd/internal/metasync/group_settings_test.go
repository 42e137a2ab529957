package metasync

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/testkit/testenv"
)

func TestWriterKeepsItsGroupSettingsWhileItsOwnMirrorRuns(t *testing.T) { // V40
	f := newFeedSource(t)
	f.WitnessedMirror = "dr"
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToGroups(group.Shard("billing")),
		group.ConfigureGroup{Group: "billing", Set: map[string]string{"consumer.session.timeout.ms": "60000"}})
	testenv.Must(t, err)
	r := newRunner(f.Service, "dr")
	r.config, err = ParseConfig(nil)
	testenv.Must(t, err)
	r.mirror.Include, r.last, r.groupSettings.source = []string{".*"}, &update{holds: true}, &groupSettingsList{}
	for _, c := range []struct {
		atSource map[string]sourceTopic
		kept     int
	}{{map[string]sourceTopic{"orders": {id: f.Cluster.Newest().Names["orders"], isCopy: true}}, 1}, {nil, 0}} {
		r.source.topics = c.atSource
		testenv.Must(t, r.syncGroupSettings(t.Context(), true))
		if configured, err := f.configuredGroups(t.Context()); err != nil || len(configured) != c.kept {
			t.Errorf("with the topics %v at the other site, the groups have the settings %v: %v", c.atSource, configured, err)
		}
	}
}

func TestMirrorLeavesTheGroupSettingsThatAnotherOneCopies(t *testing.T) {
	f := newFeedSource(t)
	f.WitnessedMirror = "dr"
	local := map[string]map[string]string{"billing": {"consumer.session.timeout.ms": "60000"}}
	testenv.Must(t, newRunner(f.Service, "third").saveCopiedGroups(t.Context(), local))
	r, img := newRunner(f.Service, "dr"), image.Empty()
	testenv.Must(t, r.saveCopiedGroups(t.Context(), local)) // from a time when its own source had them
	var err error
	r.config, err = ParseConfig(nil)
	testenv.Must(t, err)
	r.groupSettings.source = &groupSettingsList{}
	for _, c := range []struct {
		state   image.MirrorState
		era     core.Era
		removes bool
	}{{image.MirrorMirroring, 0, false}, {image.MirrorStopped, 0, true}, {image.MirrorStopped, 1, false}} {
		img.Mirrors[core.TopicID{1}] = image.MirrorTopic{Mirror: "third", State: c.state, Era: c.era}
		if _, removes := r.wantedGroupSettings(img, local)["billing"]; removes != c.removes {
			t.Errorf("the other mirror's topic is in state %v and era %d, and the settings are removed: %t", c.state, c.era, removes)
		}
	}
}

func TestMirrorOfTheSuccessorFollowsTheDeletionOfCopiedGroupSettings(t *testing.T) {
	f, local := newFeedSource(t), map[string]map[string]string{"billing": {"consumer.session.timeout.ms": "60000"}}
	old := newRunner(f.Service, "third")
	old.mirror.Topics = []mirror.TopicDescription{{Phase: mirror.Async, Successor: "west"}}
	testenv.Must(t, old.saveCopiedGroups(t.Context(), local))
	testenv.Must(t, old.handGroupsOn(t.Context()))
	for source, want := range map[core.ClusterID]bool{"west": true, "unrelated": false} {
		r := newRunner(f.Service, "other")
		var err error
		r.config, err = ParseConfig(nil)
		testenv.Must(t, err)
		r.mirror.SourceCluster, r.groupSettings.source = source, &groupSettingsList{}
		if _, removes := r.wantedGroupSettings(image.Empty(), local)["billing"]; removes != want {
			t.Errorf("a mirror of cluster %s removes the settings: %t", source, removes)
		}
	}
}

func TestFormerWriterThatDeletedItsTopicsDropsItsGroupSettings(t *testing.T) {
	f, local := newFeedSource(t), map[string]map[string]string{"billing": {"consumer.session.timeout.ms": "60000"}}
	r := newRunner(f.Service, "dr")
	var err error
	r.config, err = ParseConfig(nil)
	testenv.Must(t, err)
	r.groupSettings.source = &groupSettingsList{}
	for _, deleted := range [][]mirror.SkippedTopic{nil, {{Name: "orders"}}} {
		r.mirror.Patterns.Deleted = deleted
		testenv.Must(t, r.noteTakeover(t.Context()))
		r.mirror.Patterns.Deleted = nil // the mirror is created again
		if _, removes := r.wantedGroupSettings(image.Empty(), local)["billing"]; removes != (deleted != nil) {
			t.Errorf("it took over and deleted %v; it removes the settings: %t", deleted, removes)
		}
	}
}

func TestSiteThatWritesSomeTopicsKeepsTheGroupSettingsThatItsSourceLacks(t *testing.T) {
	f, local := newFeedSource(t), map[string]map[string]string{"billing": {"consumer.session.timeout.ms": "60000"}}
	f.WitnessedMirror = "dr"
	r := newRunner(f.Service, "dr")
	var err error
	r.config, err = ParseConfig(nil)
	testenv.Must(t, err)
	for _, tookOver := range []bool{false, true} {
		r.groupSettings = groupSettingsSync{source: &groupSettingsList{}, tookOver: tookOver}
		if kept := r.wantedGroupSettings(image.Empty(), local)["billing"]; (kept != nil) != tookOver {
			t.Errorf("it writes a topic that it took over: %t; the group has %v", tookOver, kept)
		}
	}
}
