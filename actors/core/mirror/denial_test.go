package mirror

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func (d *site) denyUnregister() {
	d.t.Helper()
	d.do(UnregisterAnswered{Topic: topicA, Generation: d.topic().Generation, Code: perr.ClusterAuthorizationFailed, Text: "needs CLUSTER_ACTION"})
}

var makeAsync = AlterType{Topics: []core.TopicID{topicA}, Type: TypeAsync}

func TestDeniedUnregisterIsRepeatedAndShown(t *testing.T) {
	d := synced(t)
	d.do(makeAsync)
	d.restart()
	d.denyUnregister()
	d.phase(Demoting)
	if got := d.describe(); !got.UnregisterDenied || !strings.Contains(got.ErrorMessage, "CLUSTER_ACTION") {
		t.Fatalf("after the denial: %+v", got)
	}
	last[SendUnregister](t, d.tick(resendMostNs))
	d.unregistered()
	if got := d.describe(); got.Phase != Async || got.UnregisterDenied || got.ErrorMessage != "" {
		t.Errorf("after the grant: %+v", got)
	}
}

func TestDeniedUnregisterIsDoneIfTheSourceDoesNotWait(t *testing.T) {
	neverAdmitted := registering(t)
	neverAdmitted.do(RegisterAnswered{Topic: topicA, Generation: neverAdmitted.topic().Generation, Code: perr.ClusterAuthorizationFailed})
	neverAdmitted.restart()
	released := synced(t)
	released.do(ReportReleased{Number: 1})
	for _, d := range []*site{neverAdmitted, released} {
		d.do(makeAsync)
		d.denyUnregister()
		d.phase(Async)
	}
}

func TestStopWarnsOfADeniedUnregister(t *testing.T) {
	d := synced(t)
	d.do(StopTopics{Topics: []core.TopicID{topicA}})
	d.denyUnregister()
	if got := d.describe(); got.Step != StepFence || !strings.Contains(got.ErrorMessage, "denied the stop request") {
		t.Errorf("after the denial: %+v", got)
	}
}

func TestRemediesDoNotBypassTheWitness(t *testing.T) {
	for _, fault := range []Command{ReportSourceTopicGone{Topic: topicA}, ReportDiverged{ID: id(1), Session: synced(t).topic().Session}} {
		for want, d := range map[string]*site{"--stop": synced(t), "--failover --force": witnessed(t)} {
			d.do(fault)
			if got := d.describe().ErrorMessage; !strings.Contains(got, want) || strings.Contains(got, "--stop") != (want == "--stop") {
				t.Errorf("%T: want %s in %q", fault, want, got)
			}
		}
	}
}

func TestRefusalOfAnEarlierRegistrationDoesNotCount(t *testing.T) { // C5
	d := synced(t)
	before := d.describe()
	for _, named := range []core.RegistrationEpoch{before.Epoch - 1, before.Epoch} {
		d.do(ReportFailure{ID: core.PartitionID{Topic: topicA}, Session: before.Session, Code: perr.InvalidSyncRegistration, Registration: &named})
		if refused := d.describe().Partitions[0].Refused; refused != (named == before.Epoch) {
			t.Errorf("after a refusal of registration %d, the partition is refused: %t", named, refused)
		}
	}
}
