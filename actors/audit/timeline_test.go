package audit

import (
	"slices"
	"testing"
)

// The site was a protected source, then a destination, and took over again while the partition was idle.
func TestIdleTakeoverIsUnprotectedUntilItIsGated(t *testing.T) {
	b := timelineBuilder{EndMs: 900, decisions: []Record{{TimeMs: 100, Action: topicCreated},
		{TimeMs: 200, Action: topicSuperseded}, {TimeMs: 300, Action: topicAdded}, {TimeMs: 400, Action: failingOver}, {TimeMs: 410, Action: topicStopped}}}
	b.addPartition(0, []Range{
		{Mode: modeSync, Opens: true, FirstMs: 100, LastMs: 100},
		{Mode: modeSync, Epoch: 1024, Opens: true, FirstMs: 800, LastMs: 800},
	}, 1024)
	intervals := b.finish(false).Intervals
	if !slices.ContainsFunc(intervals, func(in Interval) bool {
		return in.FromMs == 400 && in.ToMs == 800 && in.State == Unprotected && in.Cause == "FAILOVER"
	}) {
		t.Errorf("want UNPROTECTED from the failover to the new gate: %+v", intervals)
	}
}

func TestAddedPartitionLeavesEarlierCoverageAlone(t *testing.T) {
	b := timelineBuilder{EndMs: 900, decisions: []Record{{TimeMs: 90, Action: topicCreated}, {TimeMs: 500, FirstPartition: 1}}}
	b.addPartition(0, []Range{{Mode: modeSync, Opens: true, FirstMs: 100, LastMs: 900}}, 0)
	b.addPartition(1, nil, 0)
	intervals := b.finish(false).Intervals
	if len(intervals) != 2 || intervals[0].Cause == intervals[1].Cause || intervals[1].FromMs != 500 || intervals[1].Cause != "NO_EVIDENCE" {
		t.Errorf("want NO_EVIDENCE only from the addition on: %+v", intervals)
	}
}
