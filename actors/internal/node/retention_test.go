package node_test

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/testkit/testenv"
)

// The space of deleted records comes back: snapshots at a segment's begin let go of what was replayed, cleaning of the rest.
func TestTheSpaceOfDeletedRecordsComesBack(t *testing.T) {
	t.Parallel()
	r := &rig{t: t}
	dir := t.TempDir()
	v := r.startOnDisk(dir, false)
	leader := r.leader(r.create("t"))
	value := strings.Repeat("x", 64<<10)
	for range 16 * 12 {
		r.mustAck(leader, value)
	}
	testenv.Must(t, v.Clean())
	full := segments(t, dir)
	if full < 12 {
		t.Fatalf("12 MiB lie in %d segments of 1 MiB", full)
	}
	answer := ask(leader, func(ref core.RequestID) partition.Command {
		return partition.DeleteRecords{Ref: ref, Before: core.Unknown}
	})
	if d := answer.(partition.RecordsDeleted); d.Code != 0 || d.LogStart != 16*12 {
		t.Fatalf("%+v", d)
	}
	for range 20 { // into the next segment
		r.mustAck(leader, value)
	}
	testenv.Must(t, v.Clean())
	if left := segments(t, dir); left > full/3 {
		t.Fatalf("%d of %d segments are left", left, full)
	}
	if len(r.values(leader)) != 20 {
		t.Fatalf("%d records are left", len(r.values(leader)))
	}
}
