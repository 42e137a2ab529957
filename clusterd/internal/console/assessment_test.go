package console

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/histogram"
	"lockstep/clusterd/internal/metasync"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

var (
	orders = core.TopicID{1}
	dr     = core.MirrorKey{Cluster: "west", Mirror: "dr"}
)

const now = int64(time.Hour)

func newSite() *facts {
	f := &facts{now: core.Now{Mono: now, Wall: 1e12}, lease: 10 * time.Second, image: image.Empty(), partitions: map[core.TopicID][]partitionFacts{}}
	f.addTopic(orders, "orders")
	return f
}

func (f *facts) addTopic(id core.TopicID, name string) {
	f.image = image.Apply(f.image, image.TopicChanged{Topic: image.Topic{ID: id, Name: name, Partitions: []image.Partition{{Leader: 1, ISR: []core.ReplicaID{1}, MinISR: 1}}}})
	f.partitions[id] = []partitionFacts{{led: true}}
}

func wantVerdict(t *testing.T, f *facts, want string) {
	t.Helper()
	status := view{assessment: assess(f)}.status()
	if status.Problems == nil {
		t.Error("the JSON would have null in place of an empty list of problems")
	}
	got := []string{string(status.Verdict)}
	for _, p := range status.Problems {
		got = append(got, p.Code)
		if text := fmt.Sprint(p.Title, p.Detail, p.Remedies[0].Text, p.Remedies[0].Command); strings.Contains(strings.ReplaceAll(text, "${", ""), "{") {
			t.Errorf("unfilled placeholder: %s", text)
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	for _, link := range status.Links {
		if strings.HasPrefix(link.RPO, "0") && link.State != admin.ProtectionFull {
			t.Errorf("zero RPO on %+v", link)
		}
	}
}

func TestVerdictAtTheSource(t *testing.T) {
	var f *facts
	var gate *highwater.GateState
	var entry *registration.Registration
	everything := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}.Compile()
	for _, test := range []struct {
		want   string
		change func()
	}{
		{"PROTECTED", func() {}},
		{"PROTECTED", func() { gate.HoldsSince = now - int64(time.Second) }},
		{"BLOCKED mirror-holds-acks", func() { gate.HoldsSince = 1 }},
		{"BLOCKED mirror-holds-acks", func() { gate.UnderMin = true }},
		{"BLOCKED mirror-holds-acks", func() { gate.DiskFull = true }},
		{"UNKNOWN unreported", func() { gate.Silence = int64(time.Minute) }},
		{"PROTECTED", func() { // idle partitions report in turns
			gate.Silence = int64(time.Minute)
			other := f.partitions[orders][0]
			other.gates.Gates = []highwater.GateState{*gate}
			other.gates.Gates[0].LastReport -= int64(3 * time.Second)
			f.partitions[orders] = append(f.partitions[orders], other)
		}},
		{"BLOCKED destination-silent", func() { gate.LastReport = 1 }},
		{"BLOCKED destination-silent", func() { gate.LastReport = -1 }},
		{"BLOCKED destination-silent", func() {
			gate.LastReport, f.partitions[orders][0].hw, f.partitions[orders][0].end = now-int64(5*time.Second), 5, 6
		}},
		{"UNKNOWN replaced failover-not-ready", func() { f.failover = &witness.Status{Mirror: dr.Mirror, Peer: dr.Cluster, Replaced: true} }},
		{"BLOCKED replaced failover-not-ready", func() {
			gate.LastReport, f.failover = 1, &witness.Status{Mirror: dr.Mirror, Peer: dr.Cluster, Replaced: true, ReplacedFor: time.Second}
		}},
		{"DEGRADED failover-not-ready", func() { // it has taken over only other topics, and goes on reporting
			f.failover = &witness.Status{Mirror: dr.Mirror, Peer: dr.Cluster, Replaced: true, ReplacedFor: time.Minute}
		}},
		{"BLOCKED unavailable", func() { f.partitions[orders][0].diskFull = true }},
		{"UNKNOWN unreported", func() { gate.Floor = core.Unknown }},
		{"UNKNOWN unreadable", func() { f.unreadable = []string{"mirror back"} }},
		{"UNPROTECTED arming", func() { gate.Armed = false }},
		{"UNPROTECTED arming", func() { gate.Floor-- }},
		{"UNPROTECTED arming", func() { entry.Epoch++ }},
		{"UNPROTECTED released", func() { entry.Registered, entry.Released = false, 1 }},
		{"UNPROTECTED not-waiting", func() { entry.Registered = false }},
		{"DEGRADED unproven", func() { gate.Unsynced = true }},
		{"DEGRADED unproven", func() { gate.Plain = true }},
		{"DEGRADED weak-acks", func() { f.partitions[orders][0].gates.LastWeakAck = now }},
		{"PROTECTED", func() { f.partitions[orders][0].gates.LastWeakAck = 1 }},
		{"PARTIAL no-sync-mirror", func() { f.addTopic(core.TopicID{2}, "logs") }},
		{"PARTIAL no-sync-mirror", func() { // it was excluded after a release
			f.addTopic(core.TopicID{2}, "logs")
			f.ledger.Registrations = append(f.ledger.Registrations, registration.Registration{Key: dr, Topic: core.TopicID{2}, Released: 1})
			f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: pattern.Selection{Exclude: []string{"logs"}}.Compile()}}
		}},
		{"PARTIAL kept-copy", func() {
			f.addTopic(core.TopicID{2}, core.OldCopyName("logs", core.TopicID{2}))
			f.ledger.Registrations = append(f.ledger.Registrations, registration.Registration{Key: dr, Topic: core.TopicID{2}, Released: 1})
		}},
		{"MOVED moved", func() {
			f.ledger.Successions = []registration.Succession{{Topic: orders, Standing: registration.Superseded, By: dr}}
		}},
		{"BLOCKED left-behind moved", func() {
			f.addTopic(core.TopicID{2}, "moved")
			gate.LastReport, f.ledger.Successions = -1, []registration.Succession{{Topic: core.TopicID{2}, Standing: registration.Superseded, By: dr}}
		}},
		{"UNPROTECTED ignored-failover", func() {
			entry.Registered, entry.Released, f.ledger.Successions = false, 1, []registration.Succession{{Topic: orders, Ignored: 1}}
		}},
		{"PROTECTED", func() { // an earlier mirror of the same site
			earlier := core.MirrorKey{Cluster: dr.Cluster, Mirror: "earlier"}
			f.ledger.Owners = append(f.ledger.Owners, registration.Owner{Key: earlier})
			f.ledger.Registrations = append(f.ledger.Registrations, registration.Registration{Key: earlier, Topic: orders, Released: 1})
		}},
		{"DEGRADED released", func() {
			north := core.MirrorKey{Cluster: "north", Mirror: "far"}
			f.ledger.Owners = append(f.ledger.Owners, registration.Owner{Key: north})
			f.ledger.Registrations = append(f.ledger.Registrations, registration.Registration{Key: north, Topic: orders, Released: 1})
		}},
		{"DEGRADED patterns-released", func() { f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything, Released: true}} }},
		{"PROTECTED", func() {
			other := core.MirrorKey{Cluster: dr.Cluster, Mirror: "other"}
			f.image.Patterns = []image.MirrorPatterns{{Key: other, Selector: everything, Reader: image.Reader{Restricted: true}}}
		}},
		{"PROTECTED", func() {
			f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything, Released: true}}
			f.mirrors = []mirrorFacts{{Mirror: "far", SourceCluster: "north"}}
			f.mirrors[0].Patterns.Rules = []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}
		}},
		{"PROTECTED", func() {
			f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything, Released: true}}
			f.mirrors = []mirrorFacts{{Mirror: "dr", SourceCluster: dr.Cluster}}
			f.mirrors[0].Patterns.Rules = []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}
		}},
		{"BLOCKED awaiting-mirror", func() {
			f.addTopic(core.TopicID{2}, "new")
			f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything}}
		}},
		{"DEGRADED not-gated", func() {
			f.addTopic(core.TopicID{2}, "unreadable")
			f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything, Reader: image.Reader{Restricted: true}}}
		}},
	} {
		t.Run(test.want, func(t *testing.T) {
			f = newSite()
			f.ledger = registration.Description{Owners: []registration.Owner{{Key: dr}}, Registrations: []registration.Registration{{Key: dr, Topic: orders, Registered: true, Epoch: 1}}}
			f.partitions[orders][0].gates = highwater.PublishGates{HW: 5, Gates: []highwater.GateState{{Key: dr, Epoch: 1, Floor: 5, Armed: true, LastReport: now}}}
			gate, entry = &f.partitions[orders][0].gates.Gates[0], &f.ledger.Registrations[0]
			test.change()
			wantVerdict(t, f, test.want)
		})
	}
}

func TestVerdictAtTheDestination(t *testing.T) {
	var f *facts
	var m *mirrorFacts
	var d *mirror.TopicDescription
	missing := []messages.DescribeMirrorMetadataResponseUnprotectedTopic{{Topic: "logs"}}
	for _, test := range []struct {
		want, readiness string
		change          func()
	}{
		{"PROTECTED", "READY", func() {}},
		{"UNKNOWN unconfirmed", "CHECK", func() { d.Unconfirmed = true }},
		{"UNKNOWN unconfirmed", "CHECK", func() { d.Partial = true }},
		{"UNKNOWN unconfirmed", "CHECK", func() { d.Partitions[0].Failing = true }},
		{"UNKNOWN", "", func() { m.Topics = nil }},
		{"UNPROTECTED catching-up", "LOSS_POSSIBLE", func() { d.Partitions[0].Refused = true }},
		{"UNPROTECTED catching-up", "LOSS_POSSIBLE", func() { d.Phase = mirror.Arming }},
		{"UNPROTECTED paused", "LOSS_POSSIBLE", func() { d.Paused = true }},
		{"UNPROTECTED diverged", "LOSS_POSSIBLE", func() { d.Phase = mirror.Diverged }},
		{"UNPROTECTED orphaned", "LOSS_POSSIBLE", func() { d.Phase = mirror.Orphaned }},
		{"UNPROTECTED failed", "LOSS_POSSIBLE", func() { d.Phase = mirror.Failed }},
		{"UNPROTECTED async", "LOSS_POSSIBLE", func() { d.Desired, d.Partitions[0].Armed = mirror.TypeAsync, false }},
		{"UNPROTECTED stopped", "", func() { d.Phase = mirror.Stopped }},
		{"UNPROTECTED split-brain", "", func() { d.Phase, d.Verb, d.Heard = mirror.Stopped, mirror.VerbFailover, mirror.HeardRefused }},
		{"DEGRADED unproven", "CHECK", func() { d.Class = mirror.ClassUnsynced }},
		{"DEGRADED pattern-gap", "CHECK", func() { m.Patterns.Gaps = []string{"not confirmed"} }},
		{"DEGRADED metadata-stale", "CHECK", func() { m.metadata.Tasks[0].LastSuccessAgeMs = 31_000 }},
		{"DEGRADED metadata-stale", "CHECK", func() { m.metadata.Tasks[0].State = "FAILING" }},
		{"DEGRADED offsets-skipped", "CHECK", func() { m.metadata.Tasks[0].SkippedCount = 1 }},
		{"PARTIAL not-mirrored", "LOSS_POSSIBLE", func() { m.metadata.UnprotectedTopics = missing }},
		{"DEGRADED standby-writes", "CHECK", func() {
			f.addTopic(core.TopicID{2}, "logs")
			f.failover, m.Patterns.Rules = &witness.Status{Mirror: "dr", Peer: "east", Ready: true}, []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}
			m.Former = []mirror.FormerTopic{{Source: "east", Topic: mirror.TopicDescription{Topic: core.TopicID{2}, Verb: mirror.VerbFailover}}}
		}},
		{"PROTECTED throttled", "READY", func() { m.Config = map[string]string{throttleSetting: "100"} }},
		{"PROTECTED", "READY", func() { m.Config = map[string]string{throttleSetting: "9223372036854775807"} }},
		{"PROTECTED brokers-throttled", "READY", func() { f.brokerThrottle = 100 }},
		{"PROTECTED", "READY", func() { m.Config = map[string]string{throttleSetting: "9223372036854775807"} }},
		{"PROTECTED records-skipped", "CHECK", func() { d.Partitions[0].Skipped = mirror.Skipped{Total: 1, AtMs: f.now.Wall} }},
		{"PROTECTED", "READY", func() {
			m.metadata.UnprotectedTopics = []messages.DescribeMirrorMetadataResponseUnprotectedTopic{{Topic: "logs", Reason: metasync.CopyAtSource}}
		}},
		{"DEGRADED kept-copies", "CHECK", func() {
			m.Deleted = []mirror.DeletedCopy{{Topic: core.TopicID{2}, Name: "logs"}}
			f.image = image.Apply(f.image, image.TopicChanged{Topic: image.Topic{ID: core.TopicID{2}, Name: "logs", Partitions: []image.Partition{{Leader: core.NoReplica, Lossy: true}}}})
		}},
		{"PROTECTED", "READY", func() {
			m.Deleted, f.suspended = []mirror.DeletedCopy{{Topic: core.TopicID{2}, Name: "logs"}}, []string{"logs"}
			f.addTopic(core.TopicID{2}, "logs")
			f.image = image.Apply(f.image, image.MirrorTopicChanged{ID: core.TopicID{2}, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring, Deleted: true}})
		}},
		{"PARTIAL not-mirrored stopped", "LOSS_POSSIBLE", func() {
			stopped := mirror.TopicDescription{Topic: core.TopicID{2}, Name: "logs", Phase: mirror.Stopped, Verb: mirror.VerbStop}
			f.addTopic(stopped.Topic, stopped.Name)
			f.image = image.Apply(f.image, image.MirrorTopicChanged{ID: stopped.Topic, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped}})
			m.Topics, m.metadata.UnprotectedTopics = append(m.Topics, stopped), missing
		}},
		{"UNPROTECTED missing", "LOSS_POSSIBLE", func() {
			m.metadata.UnprotectedTopics, m.Patterns.Rules = missing, []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}
		}},
	} {
		t.Run(test.want, func(t *testing.T) {
			f = newSite()
			f.image = image.Apply(f.image, image.MirrorTopicChanged{ID: orders, Topic: image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring}})
			f.mirrors = []mirrorFacts{{mirror.Description{Mirror: "dr", SourceCluster: "east", Topics: []mirror.TopicDescription{
				{Topic: orders, Name: "orders", Phase: mirror.Sync, Desired: mirror.TypeSync, Partitions: []mirror.PartitionDescription{{Armed: true}}}}},
				metadataReport{Tasks: []messages.DescribeMirrorMetadataResponseTask{{Name: "group_offsets", State: "OK"}}}}}
			m, d = &f.mirrors[0], &f.mirrors[0].Topics[0]
			test.change()
			wantVerdict(t, f, test.want)
			if got := (view{assessment: assess(f)}).preview(*m, &m.metadata, &m.metadata).Verdict; m.copying() && got != test.readiness {
				t.Errorf("failover readiness %s, want %s", got, test.readiness)
			}
		})
	}
}

func TestTopicPagesAreWorstFirst(t *testing.T) {
	f := newSite()
	for i := range byte(200) {
		f.addTopic(core.TopicID{2, i}, fmt.Sprintf("Log-%03d", i))
	}
	f.partitions[core.TopicID{2, 150}][0].diskFull = true
	v := view{assessment: assess(f)}
	first, last := v.topicPage("log-1", "", 0, 2), v.topicPage("log-1", admin.ProtectionNotSync, 98, 2)
	var names []string
	for _, row := range slices.Concat(first.Topics, last.Topics) {
		names = append(names, row.Name)
	}
	if got := fmt.Sprint(first.Matching, last.Matching, names); got != "100 99 [Log-150 Log-100 Log-199]" {
		t.Error(got)
	}
}

func TestCommandsPassNamesThroughAShell(t *testing.T) {
	const name = "it's $(echo a) `echo b`; {connect} *"
	f := &finding{condition: paused, mirror: name}
	command := view{assessment: assess(newSite())}.remedies(f, []string{"-a.b", "c"})[0].Command
	got, err := exec.Command("sh", "-c", `clusterctl() { printf '%s|' "$@"; }; `+command).Output()
	if want := "mirrors|--resume|--mirror|" + name + `|--topics=-a\.b,c|--wait|`; err != nil || string(got) != want {
		t.Errorf("%s passes %s (%v), want %s", command, got, err, want)
	}
}

func TestLatencyForgetsOldBatches(t *testing.T) {
	var h histogram.Histogram
	var window latencyWindow
	h.Observe(time.Minute)
	for range samplesKept {
		window.add(histograms{{}: h.Snapshot()})
	}
	h.Observe(time.Millisecond)
	h.Observe(7 * time.Millisecond)
	if got := window.until(histograms{{}: h.Snapshot()})[stageKey{}]; *got != (admin.Latency{Batches: 2, MeanMs: 4, P99Ms: 10}) {
		t.Errorf("%+v", got)
	}
}

func TestReleasedPatternsAreLeftoversIfTheySelectACopyFromThatSite(t *testing.T) {
	theirs := pattern.Selection{Rules: []pattern.Rule{{Pattern: "app-.*", Action: pattern.Sync}}}.Compile()
	for name, leftover := range map[string]bool{"app-a": true, "logs": false} {
		copied := mirror.Description{SourceCluster: "west", Topics: []mirror.TopicDescription{{Name: name, Phase: mirror.Sync}}}
		a := assessment{facts: &facts{mirrors: []mirrorFacts{{Description: copied}}}}
		if a.follows("west", theirs) != leftover || a.follows("north", theirs) {
			t.Errorf("with a copy of %s from west: want %v for west's patterns, and false for north's", name, leftover)
		}
	}
}
