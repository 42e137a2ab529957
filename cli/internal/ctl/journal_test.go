package ctl

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/quorum"
	"lockstep/journal/volume"
	"lockstep/protocol/batch"
	"lockstep/testkit/testenv"
)

var orders = core.TopicID{1, 2, 3}

// written is the directory of a closed volume that has a topic, records 0 to 4 of it and the ledger entry for 0 to 2.
func written(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	v := openVolume(t, dir)
	q, err := quorum.Open([]quorum.Member{{ID: 1, Journal: v}}, quorum.Options{})
	testenv.Must(t, err)
	event := func(payload []byte) core.Entry { return core.Entry{Kind: core.EntryEvent, Payload: payload} }
	journaltest.Append(t, q, "control/controller", event(controller.EncodeEvent(controller.TopicCreated{Topic: controller.TopicRecord{Topic: orders, Name: "orders", Partitions: []controller.PartitionRecord{{Topic: orders, Replicas: []core.ReplicaID{1}, ISR: []core.ReplicaID{1}}}}})))
	records := make([]batch.Record, 5)
	b := batch.Build(batch.Batch{LeaderEpoch: 2, ProducerID: 77, ProducerEpoch: 0, BaseSequence: 0}, records)
	journaltest.Append(t, v, journal.Stream("partition/"+orders.String()+"/0/broker-1"), core.Entry{Kind: core.EntryBatch, Op: core.IndexAdd, Base: 0, Last: 4, Epoch: 2, Payload: b.Bytes})
	journaltest.Append(t, v, journal.Stream("ledger/"+orders.String()+"/0"), event(highwater.EncodeEvent(highwater.HighWatermarkAdvanced{Stamp: 1, LeaderEpoch: 2, From: 0, To: 3,
		Replicas: []highwater.LedgerReplica{{Replica: 1, LEO: 5}}, WallMs: time.Now().UnixMilli()})))
	testenv.Must(t, q.Close())
	testenv.Must(t, v.Close())
	return dir
}

func openVolume(t *testing.T, dir string) *volume.Volume {
	t.Helper()
	v, err := volume.Open(volume.Options{Dir: dir, Cluster: "dc1", Broker: 1, SegmentBytes: 1 << 20, MemTableBytes: 1 << 20})
	testenv.Must(t, err)
	return v
}

func dumpOffset(dir, offset string, more ...string) ran {
	return call(append([]string{"clusterctl", "journal", "dump", "--data-dir", dir, "--topic", "orders", "--partition", "0", "--offset", offset}, more...)...)
}

// wantOutput checks that a call succeeded and printed all the parts.
func (r ran) wantOutput(t *testing.T, parts ...string) {
	t.Helper()
	if r.code != 0 {
		t.Errorf("exit code %d: %s", r.code, r.err)
	}
	testenv.Contains(t, r.out, parts...)
}

// damage flips a byte of the record batch in the volume's segment.
func damage(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "log", "*.seg"))
	if err != nil || len(segments) == 0 {
		t.Fatal("no segments", err)
	}
	for _, path := range segments {
		raw, err := os.ReadFile(path)
		testenv.Must(t, err)
		if i := strings.Index(string(raw), "partition/"+orders.String()); i >= 0 {
			raw[i+100] ^= 1
			testenv.Must(t, os.WriteFile(path, raw, 0o600))
			return
		}
	}
	t.Fatal("the batch is in no segment")
}

func TestVerifySaysWhatItFoundByItsExitCode(t *testing.T) {
	dir := written(t)
	got := call("clusterctl", "journal", "verify", "--data-dir", dir)
	if got.code != 0 || !strings.Contains(got.out, "clean") || got.err != "" {
		t.Fatalf("a whole journal: %+v", got)
	}
	var rows []verifyRow
	if err := json.Unmarshal([]byte(call("clusterctl", "journal", "verify", "--json", "--data-dir", dir).out), &rows); err != nil || len(rows) != 1 {
		t.Fatal(err, rows)
	}
	if raw, err := hex.DecodeString(rows[0].Hash); err != nil || len(raw) != 32 || !strings.Contains(got.out, " "+rows[0].Hash[:12]+" ") {
		t.Errorf("the chain is %q (%v) in JSON and\n%s", rows[0].Hash, err, got.out)
	}
	if got := call("clusterctl", "journal", "dump", "--data-dir", dir, "--topic", "orders"); got.code != 0 || !strings.Contains(got.out, "batch") || !strings.Contains(got.out, "HighWatermarkAdvanced") {
		t.Errorf("dump: %+v", got)
	}
	damage(t, dir)
	got = call("clusterctl", "journal", "verify", "--data-dir", dir)
	if got.code != exitUnwanted || !strings.Contains(got.out, "PROBLEM") || !strings.Contains(got.out, ".seg") || !strings.Contains(got.err, "check failed") {
		t.Errorf("verify of a damaged journal: %+v", got)
	}
	got = call("clusterctl", "journal", "dump", "--data-dir", dir)
	if got.code != exitUnwanted || !strings.Contains(got.err, ".seg") || !strings.Contains(got.err, "check failed") {
		t.Errorf("dump of a damaged journal: %+v", got)
	}
}

// With an offset, dump says who has the record and what released its ack; a record that nothing proves is exit code 2.
func TestDumpOfOneOffset(t *testing.T) {
	dir := written(t)
	dumpOffset(dir, "2").wantOutput(t, "orders/0 offset 2: COMMITTED under LOCAL", "HW 0 -> 3 in leader epoch 2", "local broker 1", "dc1/1", "0-4", "77/0/0")
	var e explanation
	if err := json.Unmarshal([]byte(dumpOffset(dir, "2", "--json").out), &e); err != nil || e.Mode != "LOCAL" || len(e.Holders) != 1 || e.Holders[0].Batch.Last != 4 {
		t.Errorf("as JSON: %+v, %v", e, err)
	}
	for offset, want := range map[string]string{"3": "UNKNOWN: no durable ledger entry covers the record", "9": "UNKNOWN: no replica here holds the record"} {
		if got := dumpOffset(dir, offset); got.code != exitUnwanted || !strings.Contains(got.out, want) || !strings.Contains(got.err, "check failed") || !strings.Contains(got.err, "--data-dir of every broker") {
			t.Errorf("offset %s: %+v", offset, got)
		}
	}
	if got := dumpOffset(dir, "3"); !strings.Contains(got.err, "in the journals of the source") {
		t.Errorf("held, and not proven here: %q", got.err)
	}
	if got := call("clusterctl", "journal", "dump", "--data-dir", dir, "--topic", "order", "--partition", "0", "--offset", "2"); got.code != exitError || !strings.Contains(got.err, "no topic order") || !strings.Contains(got.err, "orders") {
		t.Errorf("a topic that is not there: %+v", got)
	}
	if got := call("clusterctl", "journal", "dump", "--data-dir", dir, "--topic", "orders", "--partition", "4", "--offset", "2"); got.code != exitError || !strings.Contains(got.err, "no partition 4") || !strings.Contains(got.err, "it has 1") {
		t.Errorf("a partition that is not there: %+v", got)
	}
}

// A record below the log start was deleted, although its batch may still be there: what released its ack is told all the same.
func TestDumpOfADeletedOffset(t *testing.T) {
	dir := written(t)
	v := openVolume(t, dir)
	moved := partition.LogStartAdvanced{From: 0, To: 2, Reason: partition.ReasonClient, WallMs: time.Date(2026, 11, 30, 8, 0, 0, 0, time.UTC).UnixMilli()}
	stream := journal.Stream("partition/" + orders.String() + "/0/broker-1")
	journaltest.Append(t, v, stream, core.Entry{Kind: core.EntryEvent, Op: core.IndexTrim, Base: 2, Payload: partition.EncodeEvent(moved)})
	for offset, parts := range map[string][]string{
		"1": {"COMMITTED under LOCAL; DELETED since", "HW 0 -> 3", "begins at 2", "a client deleted records", "2026-11-30"},
		"2": {"orders/0 offset 2: COMMITTED under LOCAL\n", "0-4"},
	} {
		dumpOffset(dir, offset).wantOutput(t, parts...)
	}
	// A snapshot knows it too, after the event is gone.
	snapshot := partition.Snapshot{LogStart: 5, LEO: 5}
	v.Snapshot(stream, snapshot.AppendTo(nil), nil)
	testenv.Must(t, v.Close())
	for offset, want := range map[string]string{"2": "DELETED since", "4": "DELETED: the offset is below the log start offset"} {
		if got := dumpOffset(dir, offset); !strings.Contains(got.out, want) || !strings.Contains(got.out, "begins at 5") || (got.code == 0) != (offset == "2") {
			t.Errorf("offset %s: %+v", offset, got)
		}
	}
}

// A record that compaction has left out was acknowledged all the same; the others of its batch are still held.
func TestDumpOfACompactedOffset(t *testing.T) {
	dir := written(t)
	v := openVolume(t, dir)
	stream := journal.Stream("partition/" + orders.String() + "/0/broker-1")
	stored, err := v.ReadBatches(stream, 0, 1)
	if err != nil || len(stored) != 1 {
		t.Fatal(stored, err)
	}
	b, _, err := batch.Parse(stored[0].Bytes)
	testenv.Must(t, err)
	some, err := b.Keeping(func(r batch.Record) bool { return r.Offset != 2 }, -1)
	testenv.Must(t, err)
	journaltest.Append(t, v, stream, core.Entry{Kind: core.EntryBatch, Op: core.IndexReplace, Base: 0, Last: 4, Payload: some.Bytes})
	testenv.Must(t, v.Close())
	for offset, parts := range map[string][]string{
		"2": {"COMMITTED under LOCAL; COMPACTED since", "HW 0 -> 3", "COMPACTED-AT", "dc1/1"},
		"1": {"orders/0 offset 1: COMMITTED under LOCAL\n", "0-4"},
	} {
		dumpOffset(dir, offset).wantOutput(t, parts...)
	}
}
