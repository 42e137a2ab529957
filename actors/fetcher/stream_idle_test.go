package fetcher

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

func (r *streamRig) updates() (all []messages.FetchRequestStreamUpdate) {
	for _, req := range r.requests() {
		all = append(all, req.Stream.Updates...)
	}
	return all
}

// idleRig has four idle partitions that are due for a refresh.
func idleRig(t *testing.T) *streamRig {
	r := newStreamRig(t, 4)
	for i := range int32(4) {
		r.respond(r.entry(r.f.cursors[core.PartitionID{Index: i}], 0))
	}
	r.now = r.now.Add(maxRefreshInterval)
	return r
}

func TestStreamRenewsOnlyConfirmedPartitions(t *testing.T) {
	r := idleRig(t)
	asked := r.updates()
	if len(asked) != 1 || len(asked[0].Idle) != 3 {
		t.Fatalf("want one refresh that covers three partitions, got %+v", asked)
	}
	entry, idle := r.entry(r.first, 0), asked[0].Idle
	entry.Unchanged = []int64{idle[0], idle[2], 999}
	r.respond(entry)
	if got := r.home.told[len(r.home.told)-1].(mirror.ReportIdle); !slices.Equal(got.Partitions, []mirror.IdlePartition{{Index: 1}, {Index: 3}}) {
		t.Fatalf("renewed %+v", got.Partitions)
	}
	if next := r.updates(); len(next) != 1 || next[0].Subscription != idle[1] || !next[0].Refresh {
		t.Fatalf("want a refresh of the unconfirmed partition, got %+v", next)
	}
}

func TestStreamRefreshesCoveredPartitionsAfterAnError(t *testing.T) {
	r := idleRig(t)
	entry := r.entry(r.first, 0)
	entry.ErrorCode, entry.Unchanged = int16(perr.NotLeaderOrFollower), r.updates()[0].Idle
	r.respond(entry)
	if next := r.updates(); len(next) != 3 || len(r.home.told) > 0 {
		t.Fatalf("sent %+v and reported %+v", next, r.home.told)
	}
}

func TestStreamRefreshesInFullAfterAMetadataFailure(t *testing.T) {
	r := idleRig(t)
	r.f.mirror.reports.failed(r.first.ID, 1, 1, perr.BrokerNotAvailable, "source unreachable")
	if next := r.updates(); len(next) != 4 {
		t.Fatalf("only a full refresh clears the failure, but sent %+v", next)
	}
}
