package mirror

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

func TestRejoinNeverCutsTheWinnerWithoutConsent(t *testing.T) {
	takeover := func(from core.ClusterID, verb Verb, era core.Era, epoch core.LeaderEpoch, end core.Offset) Takeover {
		return Takeover{From: from, Verb: verb, Era: era, Ends: []MirroredEnd{{epoch, end}}, Armed: []bool{true}}
	}
	failedOver := takeover("east", VerbFailover, 1, 1, 10)
	for name, c := range map[string]struct {
		history History
		refusal string
		keeps   core.Offset
	}{
		"west failed over":                  {history: History{Source: failedOver}, keeps: 10},
		"west stopped and has everything":   {history: History{Source: takeover("east", VerbStop, 0, 2048, 30)}, keeps: 30},
		"west stopped and east wrote on":    {history: History{Source: takeover("east", VerbStop, 0, 1, 10)}, refusal: "offsets 10 to 29"},
		"east released west":                {history: History{Source: failedOver, Released: true}, refusal: "both clusters"},
		"east took the topic back by force": {history: History{Source: failedOver, Era: 2}, refusal: "both clusters"},
		"west is no longer the writer":      {history: History{Source: failedOver, SourceSuccessor: "north"}, refusal: "both clusters"},
		"east failed over since":            {history: History{Source: failedOver, Local: takeover("west", VerbFailover, 2, 1024, 20), Era: 2}, refusal: "other direction"},
		"east stopped since, with no era":   {history: History{Source: failedOver, Local: takeover("west", VerbStop, 0, 1024, 20)}, refusal: "offsets 20 to 29"},
		"west failed over a second time": {
			history: History{Source: takeover("east", VerbFailover, 3, 2048, 25), Local: takeover("west", VerbSwitchover, 2, 1024, 20), Era: 2}, keeps: 25},
		"and before it had copied anything": {
			history: History{Source: takeover("east", VerbFailover, 3, 1024, 20), Local: takeover("west", VerbSwitchover, 2, 1024, 20), Era: 2}, keeps: 20},
		"both failed over from north": {
			history: History{Source: takeover("north", VerbFailover, 1, 1, 10), Local: takeover("north", VerbFailover, 1, 1, 10), Era: 1}, refusal: "other direction"},
		"no takeover is known": {refusal: "reports no takeover"},
	} {
		h := c.history
		h.Cluster, h.Gated = "east", true
		h.Logs = []partition.View{{IsLeader: true, Epoch: 2048, LEO: 30, Epochs: []partition.EpochStart{{Epoch: 1}, {Epoch: 1024, Start: 10}, {Epoch: 2048, Start: 20}}}}
		plan := h.plan("orders", "west")
		if !strings.Contains(plan.refusal, c.refusal) || c.refusal == "" && plan.refusal != "" {
			t.Errorf("%s: refusal %q, want %q", name, plan.refusal, c.refusal)
		}
		if kept := partition.Rejoin(plan.partitions[0]).Shared(h.Logs[0]); c.refusal == "" && kept != c.keeps {
			t.Errorf("%s: keeps %d offsets, want %d", name, kept, c.keeps)
		}
		h.AcceptSource = true
		if refusal := h.plan("orders", "west").refusal; refusal != "" {
			t.Errorf("%s: refused despite consent: %s", name, refusal)
		}
	}
}

func TestRejoinAsksBeforeCuttingAcknowledgedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		armed, gated, obeyed, handedOver bool
		hw                               core.Offset
		refusal                          string
	}{
		"SYNC, and the tail waited for west": {armed: true, gated: true, hw: 10},
		"east has confirmed the failover":    {armed: true, gated: true, obeyed: true, handedOver: true, hw: 10},
		"east has forgotten the failover":    {armed: true, gated: true, obeyed: true, hw: 10, refusal: "may have been acknowledged"},
		"west was still catching up":         {hw: 30, refusal: "were acknowledged"},
		"west was restored from a backup":    {armed: true, gated: true, hw: 11, refusal: "were acknowledged"},
		"east has lost the registration":     {armed: true, hw: 10, refusal: "may have been acknowledged"},
		"west was not armed yet":             {gated: true, hw: 10, refusal: "may have been acknowledged"},
	} {
		h := History{Cluster: "east", Gated: c.gated, HandedOver: c.handedOver,
			Source: Takeover{From: "east", Verb: VerbFailover, Era: 1, Ends: []MirroredEnd{{1, 10}}, Armed: []bool{c.armed}, Obeyed: c.obeyed},
			Logs:   []partition.View{{IsLeader: true, Epoch: 2, HW: c.hw, LEO: 30, Epochs: []partition.EpochStart{{Epoch: 1}}}},
		}
		plan := h.plan("orders", "west")
		if !strings.Contains(plan.refusal, c.refusal) || c.refusal == "" && plan.refusal != "" {
			t.Errorf("%s: refusal %q, want %q", name, plan.refusal, c.refusal)
		}
		if limit := plan.partitions[0].MaxLEO; !c.gated && limit != 30 {
			t.Errorf("%s: a log that still acknowledges writes may be cut up to offset %d, want 30", name, limit)
		}
	}
}

func TestThirdSiteAsksAboutATailAboveTheHighWatermarkThatItHeard(t *testing.T) {
	for heard, want := range map[core.Offset]string{10: "may have been acknowledged", 11: "were acknowledged"} {
		h := History{Cluster: "north",
			Local:  Takeover{From: "east", Verb: VerbStop, Ends: []MirroredEnd{{1, 12}}},
			Source: Takeover{From: "east", Verb: VerbFailover, Era: 1, Ends: []MirroredEnd{{1, 10}}, Armed: []bool{true}},
			Logs:   []partition.View{{IsLeader: true, Epoch: 1024, SourceHW: heard, HW: 12, LEO: 12, Epochs: []partition.EpochStart{{Epoch: 1}}}},
		}
		if refusal := h.plan("orders", "west").refusal; !strings.Contains(refusal, "offsets 10 to 11") || !strings.Contains(refusal, want) {
			t.Errorf("it heard of offset %d: refusal %q, want %q", heard, refusal, want)
		}
	}
}

func TestRejoinAsksAboutAHeadThatTheSourceNeverCopied(t *testing.T) {
	for sourceStart, asks := range map[core.Offset]bool{2: false, 3: true} {
		h := History{Cluster: "west", Gated: true,
			Source: Takeover{From: "west", Verb: VerbFailover, Era: 2, Ends: []MirroredEnd{{1, 10}}, Armed: []bool{true}, OwnStarts: map[int]core.Offset{0: sourceStart}},
			Logs:   []partition.View{{IsLeader: true, Epoch: 1, LogStart: 2, HW: 10, LEO: 10, Epochs: []partition.EpochStart{{Epoch: 1, Start: 2}}}},
		}
		if plan := h.plan("orders", "east"); strings.Contains(plan.refusal, "offsets 2 to 9") != asks {
			t.Errorf("the source starts at %d: refusal %q", sourceStart, plan.refusal)
		}
	}
}

func TestRejoinListsWhatTheSourceDeletedAndDidNotCopyAgain(t *testing.T) {
	h := History{Cluster: "west",
		Local:  Takeover{From: "east", Verb: VerbStop, Ends: []MirroredEnd{{0, 4}}},
		Source: Takeover{From: "west", Verb: VerbFailover, Era: 1, Ends: []MirroredEnd{{core.NoEpoch, 0}}},
		Logs:   []partition.View{{IsLeader: true, Epoch: 1024, HW: 6, LEO: 6, Epochs: []partition.EpochStart{{}, {Epoch: 1024, Start: 4}}}},
	}
	if refusal := h.plan("orders", "east").refusal; !strings.Contains(refusal, "offsets 0 to 5") {
		t.Errorf("refusal %q, want the whole log listed", refusal)
	}
}

func TestPartitionThatWasAddedAfterARejoinDoesNotAwaitIt(t *testing.T) {
	d := TopicDescription{Session: 3 * sessionsPerEpoch, Rejoins: 2}
	if old, added := d.PartitionAwaitsRejoin(1, partition.View{}), d.PartitionAwaitsRejoin(2, partition.View{}); !old || added {
		t.Errorf("an old partition awaits the rejoin: %v; an added one: %v", old, added)
	}
}

func TestRejoinListsWhatARestoredLogHasTakenSince(t *testing.T) {
	for leo, asks := range map[core.Offset]bool{20: false, 23: true} {
		h := History{Cluster: "east",
			Source: Takeover{From: "east", Verb: VerbSwitchover, Era: 1, Ends: []MirroredEnd{{2, 50}}, Armed: []bool{true}},
			Logs:   []partition.View{{IsLeader: true, Epoch: 2, HW: leo, LEO: leo, Epochs: []partition.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 20}}}},
		}
		if refusal := h.plan("orders", "west").refusal; strings.Contains(refusal, "offsets 20 to 22") != asks || (refusal != "") != asks {
			t.Errorf("the log ends at %d: refusal %q", leo, refusal)
		}
	}
}

func TestRejoinListsFromWhereTheSourceHadDiverged(t *testing.T) {
	h := History{Cluster: "east",
		Source: Takeover{From: "east", Verb: VerbFailover, Era: 1, Ends: []MirroredEnd{{2, 22}}, DivergedAt: map[int]core.Offset{0: 20}},
		Logs:   []partition.View{{IsLeader: true, Epoch: 2, HW: 30, LEO: 30, Epochs: []partition.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 20}}}},
	}
	for sourceStart, want := range map[core.Offset]string{0: "offsets 20 to 29", 19: "offsets 20 to 29", 20: "offsets 0 to 29"} {
		h.Source.Starts = map[int]core.Offset{0: sourceStart}
		if refusal := h.plan("orders", "west").refusal; !strings.Contains(refusal, want) {
			t.Errorf("the source starts at %d: refusal %q", sourceStart, refusal)
		}
	}
}

func TestRejoinListsAHeadThatTheComparisonCannotCheck(t *testing.T) {
	takeover := func(from core.ClusterID, verb Verb, start core.Offset) Takeover {
		return Takeover{From: from, Verb: verb, Era: 1, Ends: []MirroredEnd{{2, 50}}, Armed: []bool{true}, Starts: map[int]core.Offset{0: start}}
	}
	for name, c := range map[string]struct {
		history History
		from    core.Offset
	}{
		"restored, and the source has no shared batch left": {History{Source: takeover("east", VerbSwitchover, 50)}, 5},
		"a shared batch would show the restore":             {History{Source: takeover("east", VerbFailover, 49), Released: true}, 50},
		"nothing was acknowledged behind the gate":          {History{Source: takeover("east", VerbFailover, 50), Gated: true}, 50},
		"the source went on following the former writer":    {History{Source: takeover("north", VerbStop, 6), Local: takeover("north", VerbFailover, 0)}, 5},
		"and has removed no more than this site":            {History{Source: takeover("north", VerbStop, 5), Local: takeover("north", VerbFailover, 0)}, 50},
		"a third site is pointed at the new writer":         {History{Source: takeover("north", VerbFailover, 6), Local: takeover("north", VerbStop, 0)}, 50},
	} {
		h := c.history
		h.Cluster, h.Logs = "east", []partition.View{{IsLeader: true, Epoch: 2, LogStart: 5, HW: 60, LEO: 60, Epochs: []partition.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 20}}}}
		if tails := h.Tails("west"); len(tails) != 1 || tails[0].From != c.from {
			t.Errorf("%s: lists %+v, want the offsets from %d", name, tails, c.from)
		}
	}
}

func TestRejoinListsARestoredLogThatEndsBeforeTheSourceBegins(t *testing.T) {
	h := History{Cluster: "east",
		Source: Takeover{From: "east", Verb: VerbSwitchover, Era: 1, Ends: []MirroredEnd{{2, 50}}, Armed: []bool{true}, Starts: map[int]core.Offset{0: 47}},
		Logs:   []partition.View{{IsLeader: true, Epoch: 3, LogStart: 14, HW: 17, LEO: 17, Epochs: []partition.EpochStart{{Epoch: 2, Start: 14}}}},
	}
	if refusal := h.plan("orders", "west").refusal; !strings.Contains(refusal, "offsets 14 to 16") {
		t.Errorf("refusal %q", refusal)
	}
}

// If the source has compacted those offsets, no checksum shows that they now hold other records.
func TestRejoinListsARestoredLogThatHasGrownToItsFormerEnd(t *testing.T) {
	log := partition.View{IsLeader: true, Epoch: 2, HW: 22, LEO: 22, Epochs: []partition.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 9}}}
	for name, c := range map[string]struct {
		source           Takeover
		otherEnd         core.Offset
		released, listed bool
		earlier          bool
	}{
		"it was released before that":  {source: Takeover{Verb: VerbSwitchover}, released: true, earlier: true, listed: true},
		"it was reopened since":        {source: Takeover{Verb: VerbSwitchover}, released: true},
		"it had handed over":           {source: Takeover{Verb: VerbSwitchover}, listed: true},
		"it had confirmed a failover":  {source: Takeover{Verb: VerbFailover, Obeyed: true}, listed: true},
		"it had waited for the mirror": {source: Takeover{Verb: VerbFailover, Armed: []bool{true}}, listed: true},
		"another partition is shorter": {source: Takeover{Verb: VerbFailover}, otherEnd: 1, listed: true},
		"it has released the mirror":   {source: Takeover{Verb: VerbFailover, Armed: []bool{true}}, released: true},
		"the mirror was stopped":       {source: Takeover{Verb: VerbStop, Armed: []bool{true}}},
		"the mirror was ASYNC":         {source: Takeover{Verb: VerbFailover}},
	} {
		h := History{Cluster: "east", Released: c.released, ReleasedEarlier: c.earlier, Source: c.source, Logs: []partition.View{log, {IsLeader: true}}}
		h.Source.From, h.Source.Era, h.Source.Ends = "east", 1, []MirroredEnd{{2, 22}, {2, c.otherEnd}}
		if tails := h.Tails("west"); (len(tails) == 1 && tails[0].From == 9) != c.listed || len(tails) > 0 != c.listed {
			t.Errorf("%s: lists %+v", name, tails)
		}
	}
}

func TestOnlyRecordsFromBeforeARejoinAreReplaced(t *testing.T) {
	v := partition.View{Epoch: 2049, Rejoined: partition.RejoinMark{Session: sessionAbove(1024), TailFrom: 1, TailTo: 5}}
	for _, c := range []struct {
		offset core.Offset
		epoch  core.LeaderEpoch
		want   bool
	}{{4, 1024, true}, {1, 3, true}, {0, 1024, false}, {core.Unknown, 1024, false}, {4, 2048, false}} {
		if got := Replaced(v, c.offset, c.epoch); got != c.want {
			t.Errorf("offset %d of epoch %d: %v", c.offset, c.epoch, got)
		}
	}
	if v.Rejoined.NextEpoch = 1035; !Replaced(v, 4, 1034) || Replaced(v, 4, 1035) {
		t.Error("only the epochs up to the truncation must count, also those that began after the start")
	}
}

func TestRejoinQuarantinesTheWholeLogThatItListsForAnUnrelatedSource(t *testing.T) {
	h := History{Cluster: "east", AcceptSource: true,
		Source: Takeover{From: "east", Verb: VerbFailover, Era: 1, Ends: []MirroredEnd{{0, 18}}, Starts: map[int]core.Offset{0: 10}},
		Local:  Takeover{From: "north", Verb: VerbFailover, Era: 2, Ends: []MirroredEnd{{1024, 37}}},
		Logs:   []partition.View{{IsLeader: true, Epoch: 2048, HW: 78, LEO: 78, Epochs: []partition.EpochStart{{Epoch: 0}, {Epoch: 2048, Start: 37}}}}}
	plan := h.plan("orders", "west")
	if cut := partition.Rejoin(plan.partitions[0]).Shared(h.Logs[0]); len(plan.tails) != 1 || plan.tails[0].From != 0 || cut != 0 {
		t.Errorf("lists %+v, and keeps the offsets below %d", plan.tails, cut)
	}
}
