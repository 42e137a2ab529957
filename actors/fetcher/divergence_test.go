package fetcher

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

// The log has 12 batches of 3 records. Every combination of compacted head, divergence point and source end is tried.
func TestLastMatchNeverPassesTheDivergencePoint(t *testing.T) {
	const batches, size = core.Offset(12), 3
	for compacted := range batches + 1 {
		for diverges := range batches + 1 {
			for sourceEnd := diverges; sourceEnd <= batches; sourceEnd++ {
				got, err := lastMatch(0, batches*size, func(offset core.Offset) (comparison, error) {
					i := offset / size
					unknown := i < compacted || i >= sourceEnd
					return comparison{base: i * size, last: i*size + size - 1, unknown: unknown, equal: !unknown && i < diverges}, nil
				})
				exact := compacted == 0 || sourceEnd == batches && compacted < diverges
				if err != nil || got > diverges*size || exact && got != diverges*size {
					t.Fatalf("compacted %d, diverges %d, source ends %d: got offset %d, %v", compacted, diverges, sourceEnd, got, err)
				}
			}
		}
	}
}

func TestEpochsAreDoubtedIfTheSourceGaveUpRecordsAfterATakeover(t *testing.T) {
	for _, c := range []struct {
		name           string
		epoch, unclean core.LeaderEpoch
		sourceEnd      core.Offset
		want           bool
	}{
		{"after a takeover", 1024, core.NoEpoch, 18, true},
		{"it has every committed record", 1024, core.NoEpoch, 21, false},
		{"no site has taken over", 3, core.NoEpoch, 18, false},
		{"an unclean election explains it", 1024, 1025, 18, false},
	} {
		r := check{next: 22, hw: 21, adopted: c.epoch, epochs: []partition.EpochStart{{Epoch: c.epoch}},
			endEpoch: c.epoch, endOffset: c.sourceEnd, unclean: c.unclean}
		if got := r.doubtsEpochs(); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestEpochsAreDoubtedIfTheSourceHasRefilledAcceptedOffsets(t *testing.T) {
	for sourceEnd, want := range map[core.Offset]bool{18: false, 19: true, 30: true} {
		r := check{next: 22, hw: 18, adopted: 1024, epochs: []partition.EpochStart{{Epoch: 1024}}, accepted: true, listed: 18,
			endEpoch: 1024, endOffset: sourceEnd, unclean: core.NoEpoch}
		if got := r.doubtsEpochs(); got != want {
			t.Errorf("the source ends at %d: %v", sourceEnd, got)
		}
	}
}

func TestRejoinComparesBatchesOfASourceThatHasLostSharedRecords(t *testing.T) { // C14
	for _, c := range []struct {
		sourceEnd, listed core.Offset
		doubts            bool
	}{{sourceEnd: 80}, {sourceEnd: 29, doubts: true}, {sourceEnd: 80, listed: 29, doubts: true}, {sourceEnd: 80, listed: 80}} {
		q := question{rejoining: true, next: 100, ownTail: 20, epochs: []partition.EpochStart{{Epoch: 1}}, accepted: c.listed > 0, listed: c.listed}
		r := check{question: q, endEpoch: 1, endOffset: c.sourceEnd, uncompared: true}
		if r.doubtsRejoin() != c.doubts {
			t.Errorf("%+v: the batches are compared: %t", c, !c.doubts)
		}
	}
}
