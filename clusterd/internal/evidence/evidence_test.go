package evidence

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
	"lockstep/journal/volume"
	"lockstep/protocol/perr"
	"lockstep/testkit/testenv"
)

const day = 24 * time.Hour

func openVolume(t *testing.T) *volume.Volume {
	v, err := volume.Open(volume.Options{Dir: t.TempDir(), Cluster: "east", Broker: 1, SegmentBytes: 1 << 20, Durability: log.OS, Retention: -1})
	testenv.Must(t, err)
	t.Cleanup(func() { testenv.Must(t, v.Close()) })
	return v
}

func TestHistoryAcrossUpgradeCrashFloodAndExpiry(t *testing.T) {
	q, err := quorum.Open([]quorum.Member{{ID: 1, Journal: openVolume(t)}}, quorum.Options{})
	testenv.Must(t, err)
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	var r *Recorder
	restart := func() {
		r, err = NewRecorder(q, func() time.Time { return now })
		testenv.Must(t, err)
		r.Flush(t.Context())
	}
	deleteTopic := func(j journal.Journal, stampMs int64) {
		entry := core.Entry{Kind: core.EntryEvent, Note: core.Offset(stampMs), Payload: controller.EncodeEvent(controller.TopicDeleted{})}
		journaltest.Settle(t, func(done journal.Done) { j.Append("control/controller", []core.Entry{entry}, done) })
	}
	expect := func(want string) {
		t.Helper()
		r.Flush(t.Context())
		days, err := q.Streams(audit.HistoryStreams)
		testenv.Must(t, err)
		var got []string
		for _, s := range days {
			testenv.Must(t, q.Replay(s, nil, func(_ journal.Seq, e core.Entry) error {
				var record audit.Record
				err := json.Unmarshal(e.Payload, &record)
				got = append(got, fmt.Sprint(record.Number, ":", record.Action, ":", record.Principal, ":", record.Omitted))
				return err
			}))
		}
		if strings.Join(got, " ") != want || !r.Upgraded {
			t.Fatalf("history %v, want %s; upgraded: %v", got, want, r.Upgraded)
		}
	}

	if restart(); r.Upgraded {
		t.Error("a new site counts as upgraded")
	}
	deleteTopic(q, 0) // as the first release wrote it
	restart()
	answer := r.Kafka(&kmsg.DeleteTopicsRequest{}, "User:admin", "", "")
	deleteTopic(r, 0)
	answer(&kmsg.DeleteTopicsResponse{})
	deleteTopic(q, now.UnixMilli()) // a crash before the record
	restart()
	restart()
	expect("1:HistoryStarted::0 2:TopicDeleted:User:admin:0 3:DeleteTopics:User:admin:0 4:TopicDeleted:UNKNOWN:0")

	denied := &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{{ErrorCode: int16(perr.TopicAuthorizationFailed)}}}
	for i := range idleRequestBurst + 8 {
		if i == idleRequestBurst+7 {
			now = now.Add(day)
		}
		r.Kafka(&kmsg.DeleteTopicsRequest{}, "User:guest", "", "")(denied)
	}
	r.Flush(t.Context())
	testenv.Must(t, r.Expire(now.Add(day)))
	r.Flush(t.Context())
	restart()
	expect("105:DeleteTopics:User:guest:7")
}

func TestHistoryFollowsRetentionOfLessThanADay(t *testing.T) {
	q, err := quorum.Open([]quorum.Member{{ID: 1, Journal: openVolume(t)}}, quorum.Options{})
	testenv.Must(t, err)
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	r, err := NewRecorder(q, func() time.Time { return now })
	testenv.Must(t, err)
	r.SetRetention(time.Hour.Milliseconds())
	for range 6 {
		now = now.Add(30 * time.Minute)
		r.Kafka(&kmsg.DeleteTopicsRequest{}, "User:admin", "", "")(&kmsg.DeleteTopicsResponse{})
		r.Flush(t.Context())
	}
	testenv.Must(t, r.Expire(now.Add(-90*time.Minute)))
	r.Flush(t.Context())
	streams, err := q.Streams(audit.HistoryStreams)
	testenv.Must(t, err)
	if len(streams) != 3 || streams[0] != audit.HistoryStreams+"2026-01-01T1300" {
		t.Errorf("the history has %v, want the three hours from 13:00", streams)
	}
}

func TestLedgerRetention(t *testing.T) {
	const perDay = 1500
	name := journal.Stream("ledger/" + core.PartitionID{}.String())
	l := ledgers{Volume: openVolume(t)}
	start, machine, state := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), highwater.Machine(), highwater.New("")
	for i := range core.Offset(3 * perDay) {
		event := highwater.HighWatermarkAdvanced{Mode: 1, From: 1e9 + i, To: 1e9 + i + 1, WallMs: start.Add(time.Duration(i/perDay) * day).UnixMilli(),
			Replicas: make([]highwater.LedgerReplica, 3), Gates: []highwater.LedgerGate{{Cluster: "west", Mirror: "dr"}}}
		machine.Apply(state, event)
		entry, _ := machine.Encode(event)
		l.Append(name, []core.Entry{entry}, nil)
	}
	journaltest.Settle(t, func(done journal.Done) { l.Snapshot(name, machine.Snapshot(state), done) })
	expect := func(r Retention, exists bool, want ...int) {
		t.Helper()
		l.Retention, l.visited = r, map[journal.Stream]visit{}
		testenv.Must(t, l.pass(t.Context(), start.Add(2*day+2*time.Hour).UnixMilli(), func(string) bool { return exists }))
		entries, err := l.Entries(name, 1, 3*perDay)
		testenv.Must(t, err)
		ranges, err := l.Entries(audit.FoldedStream(name), 1, perDay)
		testenv.Must(t, err)
		if got := []int{len(entries), len(ranges)}; !slices.Equal(got, want) {
			t.Fatalf("%+v leaves %v entries and ranges, want %v", r, got, want)
		}
		if len(entries) > 0 {
			t.Logf("an entry takes %d bytes and a range %d", entries[0].Pos.Length, ranges[1].Pos.Length)
		}
	}
	restored := func() core.Offset {
		var s highwater.Snapshot
		testenv.Must(t, l.Replay(name, s.ReadFrom, nil))
		return s.To
	}
	expect(Retention{LedgerMs: -1}, true, 3*perDay, 3)
	expect(Retention{LedgerMs: day.Milliseconds(), AuditMs: -1}, true, perDay, 3)
	if hw := restored(); hw != 1e9+3*perDay {
		t.Errorf("after a trim the ledger restores the high watermark %d", hw)
	}
	journaltest.Settle(t, func(done journal.Done) { Volume{l.Volume}.Drop(name, done) })
	if hw := restored(); hw != core.Unknown {
		t.Errorf("a replica that comes back would start at the high watermark %d", hw)
	}
	expect(Retention{LedgerMs: -1, AuditMs: -1}, false, 0, 3)
	expect(Retention{LedgerMs: -1, AuditMs: day.Milliseconds()}, false, 0, 2)
	journaltest.Settle(t, func(done journal.Done) { Volume{l.Volume}.Drop(name, done) })
	if _, last := l.Bounds(name); last != 3*perDay {
		t.Errorf("dropping a fully folded ledger took sequence %d, which audits would report as a missing entry", last)
	}

	replica := journal.Stream("partition/" + core.PartitionID{}.String() + "/1")
	journaltest.Settle(t, func(done journal.Done) { l.Snapshot(replica, []byte("state"), done) })
	expectStreams := func(after time.Duration, want int) {
		t.Helper()
		testenv.Must(t, l.pass(t.Context(), start.Add(after).UnixMilli(), func(string) bool { return false }))
		streams, err := l.Streams("")
		if err != nil || len(streams) != want {
			t.Fatalf("after %s the volume has %v, want %d streams; %v", after, streams, want, err)
		}
	}
	expectStreams(4*day, 3)
	journaltest.Settle(t, func(done journal.Done) { l.Drop(replica, done) })
	l.AuditMs = (10 * day).Milliseconds()
	expectStreams(5*day, 2)
	expectStreams(13*day, 0)
	if expectStreams(14*day, 0); len(l.visited) > 0 {
		t.Errorf("the keeper still remembers %v", l.visited)
	}
}
