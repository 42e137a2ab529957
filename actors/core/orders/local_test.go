package orders

import (
	"reflect"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// TestEveryCommandWithAFreshIncarnationGetsOne: a command that is forgotten would begin data under incarnation zero,
// which the next one forgotten shares.
func TestEveryCommandWithAFreshIncarnationGetsOne(t *testing.T) {
	drawn, asked := core.Incarnation{7}, core.Incarnation{9}
	local := Local{Fresh: func() core.Incarnation { return drawn }, Topic: func(mirror.SourceTopic) mirror.LocalTopic { return mirror.LocalTopic{Exists: true} }}
	for _, cmd := range []mirror.Command{mirror.RegisterAnswered{}, mirror.UnregisterAnswered{}, mirror.SupersedeAnswered{}, mirror.RecoverTopics{}, mirror.ReportReset{}} {
		if got := reflect.ValueOf(local.Fill(cmd)).FieldByName("Fresh").Interface(); got != drawn {
			t.Errorf("%T: fresh %v", cmd, got)
		}
	}
	if got := local.Fill(mirror.RecoverTopics{Fresh: asked}).(mirror.RecoverTopics).Fresh; got != asked {
		t.Errorf("what the sender drew became %v", got)
	}
	given := mirror.StartTopics{Topics: make([]mirror.StartTopic, 2)}
	filled := local.Fill(given).(mirror.StartTopics)
	for _, one := range filled.Topics {
		if one.Fresh != drawn || !one.Local.Exists {
			t.Errorf("topic %+v", one)
		}
	}
	if given.Topics[0].Fresh != (core.Incarnation{}) {
		t.Error("the command that was given has changed")
	}
	if got := (Local{Defaults: mirror.Defaults{LeaseMs: 5}}).Fill(mirror.CreateMirror{}).(mirror.CreateMirror).Defaults.LeaseMs; got != 5 {
		t.Errorf("default lease %d", got)
	}
}

func TestALocalTopicIsFoundByNameAndThenById(t *testing.T) {
	a, b := core.TopicID{1}, core.TopicID{2}
	img := image.ApplyAll(image.Empty(), []image.Fact{
		image.TopicChanged{Topic: image.Topic{ID: a, Name: "a", Partitions: make([]image.Partition, 3)}},
		image.MirrorTopicChanged{ID: a, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped}},
	})
	records := func(id core.PartitionID) int64 { return 10 + int64(id.Index) }
	want := mirror.LocalTopic{Exists: true, ID: a, Name: "a", Records: 33, Mirror: "dr", State: image.MirrorStopped}
	for _, source := range []mirror.SourceTopic{{ID: b, Name: "a"}, {ID: a, Name: "renamed"}} {
		if got := LocalTopic(img, source, records); got != want {
			t.Errorf("%+v: %+v", source, got)
		}
	}
	if got := LocalTopic(img, mirror.SourceTopic{ID: b, Name: "b"}, records); got != (mirror.LocalTopic{State: image.MirrorNone}) {
		t.Errorf("a topic that is not here: %+v", got)
	}
	if got := Returned(img, []image.Fact{image.MirrorTopicChanged{ID: a, Topic: image.MirrorTopic{State: image.MirrorStopped}}, image.MirrorTopicChanged{ID: b, Topic: image.MirrorTopic{State: image.MirrorStopped}}}); len(got) != 1 || got[0] != a {
		t.Errorf("returned %v", got)
	}
}

func TestATopicThatIsThereUnderItsIdIsMade(t *testing.T) {
	a, b := core.TopicID{1}, core.TopicID{2}
	for id, want := range map[core.TopicID]perr.Code{a: perr.None, b: perr.TopicAlreadyExists} {
		if got := TopicMade(a, controller.CreatedTopic{Code: perr.TopicAlreadyExists, Topic: image.Topic{ID: id}}); got.Code != want {
			t.Errorf("topic %v: code %v", id, got.Code)
		}
	}
}

func TestWhichTopicsKeepTheirNameFromANewCopy(t *testing.T) {
	holder, wanted := core.TopicID{1}, core.TopicID{2}
	for held, want := range map[image.MirrorTopic]bool{
		{Mirror: "dr", State: image.MirrorStopped}:                     true,
		{Mirror: "dr", State: image.MirrorMirroring}:                   false,
		{Mirror: "other", State: image.MirrorMirroring}:                true,
		{Mirror: "other", State: image.MirrorMirroring, Deleted: true}: false,
	} {
		img := image.ApplyAll(image.Empty(), []image.Fact{
			image.TopicChanged{Topic: image.Topic{ID: holder, Name: "a"}},
			image.MirrorTopicChanged{ID: holder, Topic: held},
			image.MirrorTopicChanged{ID: wanted, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}},
		})
		if got := KeepsName(img, holder, wanted); got != want {
			t.Errorf("%+v keeps the name: %t", held, got)
		}
	}
}

func TestOnlyANeverWrittenTopicThatNoMirrorKnowsIsUnused(t *testing.T) { // C17
	id, peer := core.TopicID{1}, core.MirrorKey{Cluster: "east", Mirror: "dr"}
	selector := pattern.Selection{Rules: []pattern.Rule{{Pattern: "a", Action: pattern.Sync}}}.Compile()
	for name, c := range map[string]struct {
		logEnd core.Offset
		change func(*image.Image)
		unused bool
	}{
		"empty":            {unused: true},
		"once written":     {logEnd: 1},
		"without a leader": {logEnd: -1},
		"stopped":          {change: func(img *image.Image) { img.Mirrors[id] = image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped} }},
		"taken over":       {change: func(img *image.Image) { img.Topics[id].Partitions[0].TakeoverEpoch = 1024 }},
		"released":         {change: func(img *image.Image) { img.Sync[id] = image.Registrations{Released: []core.MirrorKey{peer}} }},
		"selected":         {change: func(img *image.Image) { img.Patterns = []image.MirrorPatterns{{Key: peer, Selector: selector}} }},
	} {
		img := image.Empty()
		img.FeatureLevel, img.Names["a"], img.Topics[id] = image.FeatureLevel2, id, &image.Topic{ID: id, Name: "a", Partitions: make([]image.Partition, 1)}
		if c.change != nil {
			c.change(img)
		}
		got := UnusedTopic(img, mirror.SourceTopic{ID: core.TopicID{2}, Name: "a"}, func(core.PartitionID) core.Offset { return c.logEnd })
		if (got.Topic == id) != c.unused {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
