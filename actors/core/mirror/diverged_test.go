package mirror

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

var data2 = core.Incarnation{2}

// diverged is a SYNC topic whose partition 1 may not be cut to its source, with its registration taken back.
func diverged(t *testing.T) *site {
	d := synced(t)
	d.do(ReportDiverged{ID: id(1), Session: d.topic().Session, Text: "the source lost data"})
	d.unregistered()
	d.phase(Diverged)
	return d
}

func (d *site) recover(accept bool) TopicResult {
	d.t.Helper()
	return last[TopicsAnswered](d.t, d.do(RecoverTopics{Topics: []core.TopicID{topicA}, AcceptSource: accept, Shown: true, Fresh: data2})).Topics[0]
}

// A diverged topic is cut to its source only when an operator says so, once, and under another data incarnation; what
// was promised of the old data is over (R2, R11).
func TestADivergedTopicFollowsItsSourceOnAnOperatorsWordOnly(t *testing.T) {
	d := diverged(t)
	if got := d.describe().ErrorMessage; !strings.Contains(got, "the source lost data; --stop") || !strings.Contains(got, "--accept-source") {
		t.Errorf("it is described as %q", got)
	}
	if got := d.recover(false); got.Code != perr.InvalidClusterMirrorState || !strings.Contains(got.Text, "--accept-source") || !strings.Contains(got.Text, "--stop") {
		t.Fatalf("without the word: %+v", got)
	}
	d.phase(Diverged)
	session := d.topic().Session
	if got := d.recover(true); got.Code != perr.None || !strings.Contains(got.Warning, "quarantine") {
		t.Fatalf("with the word: %+v", got)
	}
	d.phase(CatchingUp)
	accepted := func() []int32 { t.Helper(); return last[FetchTopic](t, d.all).Accept }
	if f := last[FetchTopic](t, d.all); f.Session != session+1 || f.Incarnation != data2 || len(f.Accept) != 1 || f.Accept[0] != 1 {
		t.Fatalf("fetched as %+v", f)
	}
	if topic := d.topic(); topic.armed() != 0 || topic.Epoch != 0 {
		t.Fatal("what was armed with the old data still counts")
	}
	d.restart()
	if len(accepted()) != 1 {
		t.Fatal("a restart forgets the operator's word")
	}
	d.progress(0, 10, 10)
	d.report(1, func(r *ReportProgress) { r.Adopted = 4 })
	if len(accepted()) != 1 {
		t.Fatal("the word is used up before the partition stands under its source")
	}
	if got := d.describe().Partitions; got[0].Accepting || !got[1].Accepting {
		t.Errorf("the pending acceptance is described as %+v", got)
	}
	d.progress(1, 10, 10)
	if len(accepted()) != 0 {
		t.Fatal("the word counts for the source's next loss, too")
	}
	d.do(ReportDiverged{ID: id(1), Session: d.topic().Session, Text: "again"})
	d.phase(Diverged)
}

// The other way out keeps this copy (C8: stop is legal from every state).
func TestADivergedTopicCanBeKept(t *testing.T) {
	d := diverged(t)
	got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}})).Topics[0]
	if stopFromAnywhere && got.Code != perr.None {
		t.Fatalf("stop was answered %+v", got)
	}
	d.phase(Stopping)
}

func TestRecoveryListsAgainWhatDivergedAfterTheList(t *testing.T) { // R11
	d := diverged(t)
	d.recover(false)
	d.do(ReportDiverged{ID: id(0), Session: d.topic().Session, Text: "it lost more"})
	d.restart()
	if r := d.recover(true); r.Code == perr.None || !strings.Contains(r.Text, "partition 0: it lost more") {
		t.Fatalf("the consent covered a partition that was not listed: %+v", r)
	}
	if r := d.recover(true); r.Code != perr.None {
		t.Errorf("the consent to the second list was refused: %+v", r)
	}
}

func TestListsNameEveryPartition(t *testing.T) {
	var plan rejoinPlan
	var broken topic
	for i := range int32(12) {
		plan.tails = append(plan.tails, Tail{Partition: i, From: 5, To: 7})
		broken.Partitions = append(broken.Partitions, PartitionRecord{Broken: true, ListedFrom: 5})
	}
	if a, b := plan.listTails(), broken.brokenText(); !strings.HasSuffix(a, "partition 11 offsets 5 to 6") || !strings.HasSuffix(b, "partition 11 from offset 5") {
		t.Errorf("got %q and %q", a, b)
	}
}

func TestAcceptanceOfAPausedTopicSaysWhatItWillGiveUp(t *testing.T) {
	d := diverged(t)
	d.recover(false)
	d.do(PauseTopics{Topics: []core.TopicID{topicA}})
	if got := d.recover(true); !strings.Contains(got.Warning, "after --resume: partition 1: the source lost data") {
		t.Errorf("got %+v", got)
	}
}

// The other site rejoins from that offset. Without it, its own records below the end of this copy would count as shared.
func TestStoppedTopicSaysThatItHadDivergedAtOffsetZero(t *testing.T) {
	d := diverged(t)
	d.stop()
	d.local(100)
	d.restart()
	d.phase(Stopped)
	if got := d.describe().Partitions; got[0].DivergedAt != nil || got[1].DivergedAt == nil || *got[1].DivergedAt != 0 {
		t.Errorf("the partitions are described as %+v", got)
	}
}
