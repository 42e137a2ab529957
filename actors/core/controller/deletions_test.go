package controller

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func TestOnlyDeletionsAtTheWriterAreConfirmed(t *testing.T) {
	s := newSite(t)
	confirmed := func() []core.TopicID {
		s.replay()
		return find[DeletionsConfirmed](t, s.do(ConfirmDeletions{Topics: []core.TopicID{part.Topic, {9}}})).Topics
	}
	s.do(DeleteTopic{ID: part.Topic, AtWriter: true})
	if got := confirmed(); !slices.Equal(got, []core.TopicID{part.Topic}) {
		t.Fatalf("confirmed %v", got)
	}
	s.create(CreateTopic{ID: part.Topic, Name: "t", Partitions: 1, Replication: -1, Mirrored: true}, 0)
	if got := confirmed(); len(got) > 0 {
		t.Fatalf("confirmed %v although the topic is back", got)
	}
	s.do(DeleteTopic{ID: part.Topic})
	if got := confirmed(); len(got) > 0 {
		t.Fatalf("confirmed %v although another cluster takes its writes", got)
	}
}

func TestMoveAsideFreesTheNameOnceAllNodesCanReadIt(t *testing.T) {
	s, move := newSite(t), MoveAside{Topics: []core.TopicID{part.Topic, {9}}}
	if done := find[Done](t, s.do(move)); done.Code != perr.UnsupportedVersion {
		t.Fatalf("with old nodes: %+v", done)
	}
	for id := range core.ReplicaID(3) {
		s.registerAtLevel(id+1, 2)
	}
	s.do(move)
	s.do(move)
	s.replay()
	if name := s.img.Topics[part.Topic].Name; name != core.OldCopyName("t", part.Topic) {
		t.Fatalf("the copy is named %q", name)
	}
	s.create(CreateTopic{Name: "t", Fresh: core.TopicID{2}, Partitions: 1, Replication: -1}, 0)
	s.create(CreateTopic{Name: core.OldCopyName("t", core.TopicID{2}), Fresh: core.TopicID{3}, Partitions: 1, Replication: -1}, int16(perr.InvalidTopicException))
}

func TestMoveBackNeedsTheFormerNameToBeFree(t *testing.T) {
	s, back := newSite(t), MoveBack{Topic: part.Topic, Name: "t"}
	for id := range core.ReplicaID(3) {
		s.registerAtLevel(id+1, 3)
	}
	want := func(c MoveBack, code perr.Code, name string) {
		t.Helper()
		done := find[Done](t, s.do(c))
		if s.replay(); done.Code != code || s.img.Topics[part.Topic].Name != name {
			t.Fatalf("%+v gives %+v, and the name %q", c, done, s.img.Topics[part.Topic].Name)
		}
	}
	s.do(MoveAside{Topics: []core.TopicID{part.Topic}})
	want(MoveBack{Topic: part.Topic, Name: "other"}, perr.UnknownTopicId, core.OldCopyName("t", part.Topic))
	s.create(CreateTopic{Name: "t", Fresh: core.TopicID{2}, Partitions: 1, Replication: -1}, 0)
	want(back, perr.TopicAlreadyExists, core.OldCopyName("t", part.Topic))
	s.do(DeleteTopic{Name: "t"})
	want(back, perr.None, "t")
	want(back, perr.None, "t")
}

func TestConfirmedDeletionStatesItsTime(t *testing.T) {
	s := newSite(t)
	for _, ev := range Machine().Decide(s.s, core.Now{Wall: 1000}, DeleteTopic{ID: part.Topic, AtWriter: true}).Events {
		s.apply(ev)
	}
	s.replay()
	out := Machine().Decide(s.s, core.Now{Wall: 1700}, ConfirmDeletions{Topics: []core.TopicID{part.Topic}})
	if got := find[DeletionsConfirmed](t, out.Late).Times; !slices.Equal(got, []DeletionTime{{Topic: part.Topic, AtMs: 1000, AgeMs: 700}}) {
		t.Fatalf("got %v", got)
	}
}
