package audit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
)

func opened(ms int64, epoch core.LeaderEpoch, mode, class string, from, to core.Offset) Range {
	return Range{Mode: mode, Epoch: epoch, Gates: []Gate{{"west", "dr", class}}, Opens: true, From: from, To: to, FirstMs: ms, LastMs: ms + 5, CommitMs: ms + 5}
}

func TestCoverageNeverCallsMissingEvidenceProtected(t *testing.T) {
	born := opened(10, 0, modeSync, "PROVEN", 0, 4)
	copied := born
	copied.copyEndMs = 20
	for name, c := range map[string]struct {
		builder   timelineBuilder
		ranges    []Range
		elsewhere bool
		silent    bool // the destination
		until     int64
		want      string
	}{
		"complete":                  {ranges: []Range{born}, want: "10 PROTECTED"},
		"crash lost a few entries":  {ranges: []Range{born, opened(50, 1, modeSync, "PROVEN", 6, 9)}, want: "10 PROTECTED"},
		"a leader's ledger is gone": {ranges: []Range{born, opened(50, 2, modeSync, "PROVEN", 6, 9)}, want: "10 PROTECTED 15 UNKNOWN 50 PROTECTED"},
		"the last leader is absent": {builder: timelineBuilder{lostMs: forever}, ranges: []Range{born}, want: "10 PROTECTED 15 UNKNOWN"},
		"the start has expired":     {ranges: []Range{opened(50, 2, modeSync, "PROVEN", 6, 9)}, want: "1 UNKNOWN 50 PROTECTED"},
		"no ledger":                 {want: "1 UNKNOWN"},
		"damage":                    {builder: timelineBuilder{damaged: true}, ranges: []Range{born}, want: "10 UNKNOWN"},
		"after the journal's end":   {ranges: []Range{born}, until: 200, want: "10 PROTECTED 100 UNKNOWN"},
		"plain peer":                {ranges: []Range{opened(10, 0, modeSync, "REPORTED", 0, 4)}, want: "10 UNPROVEN"},
		"superseded in format 1":    {ranges: []Range{born}, elsewhere: true, want: "10 PROTECTED 16 UNKNOWN"},
		"superseded": {builder: timelineBuilder{decisions: []Record{{TimeMs: 60, Action: topicSuperseded, Detail: "planned=true"}}}, ranges: []Range{born}, elsewhere: true,
			want: "10 PROTECTED 60 UNKNOWN"},
		"a volume was restored": {builder: timelineBuilder{lostMs: 45}, ranges: []Range{born, opened(50, 1, modeSync, "PROVEN", 6, 9)},
			want: "10 PROTECTED 15 UNKNOWN 50 PROTECTED"},
		"failback": {builder: timelineBuilder{decisions: []Record{{TimeMs: 30, Action: topicSuperseded, Detail: "planned=true"}, {TimeMs: 40, Action: topicAdded}, {TimeMs: 50, Action: topicStopped}}},
			ranges: []Range{born, opened(50, 20, modeSync, "PROVEN", 6, 9)}, want: "10 PROTECTED 30 UNKNOWN 40 UNPROTECTED 50 PROTECTED"},
		"a node stopped a moment early": {ranges: []Range{copied}, want: "10 PROTECTED"},
		"a node was copied before a release": {builder: timelineBuilder{decisions: []Record{{TimeMs: 60, Action: mirrorReleased}}}, ranges: []Range{copied},
			want: "10 PROTECTED 20 UNKNOWN"},
		"cut off": {silent: true, ranges: []Range{born}, until: 100, want: "10 PROTECTED 16 UNKNOWN"},
		"told of a failover late": {builder: timelineBuilder{decisions: []Record{{TimeMs: 60, Action: topicSuperseded}}}, ranges: []Range{born},
			want: "10 PROTECTED 16 UNKNOWN 60 UNKNOWN"},
		"told of a stop late": {builder: timelineBuilder{decisions: []Record{{TimeMs: 60, Action: topicUnregistered}}},
			ranges: []Range{born, opened(60, 1, modeLocal, "", 4, 4)}, want: "10 PROTECTED 16 UNKNOWN 60 UNPROTECTED"},
		"the clock stepped back": {ranges: []Range{born, opened(50, 0, modeReleased, "", 4, 6), opened(40, 0, modeSync, "PROVEN", 6, 9)},
			want: "10 PROTECTED 50 UNPROTECTED 56 PROTECTED"},
	} {
		if c.builder.EndMs = 100; !c.silent {
			c.builder.heard = map[core.MirrorKey]int64{{Cluster: "west", Mirror: "dr"}: 100}
		}
		c.builder.addPartition(0, c.ranges, 2)
		coverage, _ := combine([]Timeline{c.builder.finish(c.elsewhere)}, Query{SinceMs: 1, UntilMs: c.until})
		var got []string
		for _, in := range coverage.Intervals {
			got = append(got, fmt.Sprint(in.FromMs, " ", in.State))
		}
		if strings.Join(got, " ") != c.want || coverage.Verdict.Good() != (c.want == "10 PROTECTED") {
			t.Errorf("%s: %s %v, want %s", name, coverage.Verdict, got, c.want)
		}
	}
}

func TestComparisonVerdicts(t *testing.T) {
	tookOver, gates := Log{End: 12, TookOverAt: 10}, []Gate{{Site: "west"}}
	for name, c := range map[string]struct {
		source, destination Log
		shared              core.Offset
		conflict            bool
		want                string // the verdict, committed and held, held and not committed, lost
	}{
		"unacknowledged tail":   {Log{Committed: 8, End: 11, Gates: gates}, tookOver, 10, false, "OK 8 2 0"},
		"tail without a gate":   {Log{Committed: 10, End: 11}, tookOver, 10, false, "UNKNOWN 10 0 0"},
		"lost and then trimmed": {Log{Start: 13, Committed: 15, End: 15}, tookOver, 10, false, "LOST 0 0 5"},
		"old copy of a source":  {Log{Committed: 6, End: 6, Gates: gates}, tookOver, 6, false, "UNKNOWN 6 0 0"},
		"still copying":         {Log{Committed: 15, End: 15}, Log{Start: 3, End: 10, Mirroring: true}, 10, false, "BEHIND 7 0 0"},
		"different records":     {Log{Committed: 15, End: 15}, Log{End: 15, Mirroring: true}, 4, true, "DIVERGED 4 0 11"},
	} {
		row := classify(side{Log: c.source, site: "east"}, side{Log: c.destination, site: "west"}, c.shared, c.conflict)
		if got := fmt.Sprint(row.Verdict, " ", row.CommittedHeld, row.HeldUncommitted, row.Lost); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if got := firstConflict([]Fingerprint{{1, "a"}, {3, "c"}, {5, "e"}}, []Fingerprint{{2, "b"}, {3, "c"}, {5, "x"}}, 9); got != 5 {
		t.Errorf("the first conflict of two compacted logs is at %d, want 5", got)
	}
}

func TestRoleComesFromTheMirrorsNotFromOneReplica(t *testing.T) {
	copying := mirror.TopicRecord{Created: true, Phase: int8(mirror.Sync), Partitions: []mirror.PartitionRecord{{}}}
	stopped := mirror.TopicRecord{Created: true, Phase: int8(mirror.Stopped), Partitions: []mirror.PartitionRecord{{Fenced: true, End: 7}}}
	for name, c := range map[string]struct {
		replica Log
		mirrors []mirror.TopicRecord
		want    string // whether it is a copy, and where it took over
	}{
		"elected after the takeover": {Log{End: 9, Mirroring: true, TookOverAt: -1}, []mirror.TopicRecord{stopped}, "false 7"},
		"the mirror was deleted":     {Log{End: 9, Mirroring: true, TookOverAt: 7}, nil, "false 7"},
		"empty old source":           {Log{TookOverAt: -1}, nil, "false -1"},
		"empty new copy":             {Log{TookOverAt: -1}, []mirror.TopicRecord{copying}, "true -1"},
		"a copy again":               {Log{End: 9, Mirroring: true, TookOverAt: 7}, []mirror.TopicRecord{stopped, copying}, "true -1"},
		"before the failback's cut":  {Log{End: 9, TookOverAt: -1}, []mirror.TopicRecord{copying}, "false -1"},
	} {
		c.replica.setRole(c.mirrors)
		if got := fmt.Sprint(c.replica.Mirroring, c.replica.TookOverAt); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestAbsentNodeIsAProblem(t *testing.T) {
	node := func(id core.ReplicaID, err error) Node {
		return Node{id, func(context.Context, ExportRequest) (Export, error) { return Export{}, err }}
	}
	v := view{site: "east"}
	absent := v.openPeers(t.Context(), []Node{node(1, nil), node(2, errors.New("not reachable"))})
	for id := core.ReplicaID(1); id <= 3; id++ {
		v.expect(id, absent[id])
	}
	if len(v.missing) != 2 || !strings.Contains(v.missing[0], "node 2: not reachable") || !strings.Contains(v.missing[1], "broker 3 is missing") {
		t.Errorf("problems %q, want one each for nodes 2 and 3", v.missing)
	}
}
