package orders

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
)

// WitnessHistory is the part of an entry by which the site's next run tells a restart from a restore (V20, V21).
type WitnessHistory struct {
	// Registered is the newest registration epoch that the site has issued. A standby must register before it can take over.
	Registered core.RegistrationEpoch `json:"registered,omitempty"`
	// Committed is the high watermark that moved last.
	Committed WitnessOffset `json:"committed,omitzero"`
	// Deleted is the protected topic that was deleted last.
	Deleted core.TopicID `json:"deleted,omitzero"`
	// Behind is set while the site has less than an earlier run had. Rewound is set too if its journal is that old.
	Behind  bool `json:"behind,omitempty"`
	Rewound bool `json:"rewound,omitempty"`
	// TakesOver is set at a standby that may take over in spite of its Problem, because it has every acknowledged record.
	TakesOver bool `json:"takesOver,omitempty"`
}

// CopyIsReady reports whether nothing about a standby's own copy speaks against a takeover.
func (e WitnessEntry) CopyIsReady() bool { return e.Destination.Problem == "" || e.History.TakesOver }

// WitnessOffset is a position in a partition. The zero value stands for none.
type WitnessOffset struct {
	ID  core.PartitionID `json:"id"`
	End core.Offset      `json:"end"`
}

// Resume lets a series that has not begun inherit the trust of the site's earlier run. own is the entry at the witness,
// and journal the one that the site would write now. If they disagree, the site or the witness was restored (V20).
func (s WitnessSeries) Resume(own, journal WitnessEntry) WitnessSeries {
	if s.Confirmed != 0 || s.Broken {
		return s
	}
	// The last claims before a crash may have missed the last beat.
	unsent := journal.ClaimedMs - own.ClaimedMs
	sameAge := own.History.Registered == journal.History.Registered && unsent >= 0 && unsent <= journal.TimeoutMs
	forgotten := own.Source.Alone && !journal.Source.Alone || own.Destination.Alone && !journal.Destination.Alone
	s.Resumed = (own.Trusts || !onlyTrustIsInherited) && (sameAge && !forgotten || !resumeNeedsSameHistory)
	return s
}

// WritesAlone reports whether this site would acknowledge a record of one of the pair's topics without the other site.
func WritesAlone(img *image.Image, id core.TopicID, mirror core.MirrorName) bool {
	topic, exists := img.Topic(id)
	sync, own := img.Sync[id], img.Mirrors[id]
	if !exists || Role(img, id) != partition.Writable || sync.Fence.Moved ||
		slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return mirror.Covers(g.Key.Mirror) && !g.Leaving }) {
		return false
	}
	for _, p := range img.Patterns {
		switch {
		case p.Key.Mirror != mirror || !p.Witnessed:
		case len(p.Selector.Rules) > 0:
			return p.Selector.Select(topic.Name) == pattern.Sync && !slices.Contains(img.Awaited(id), p.Key)
		case slices.Contains(sync.Settled, p.Key): // the other site has ended its patterns, as it does when it takes over
			return true
		}
	}
	return mirror.Covers(own.Mirror) && own.Era > 0 // it was taken over here, and the other site does not follow yet
}

// HandoverStalls reports whether a standby will end by a failover the switchover that its source has committed, should
// the link stay down. The source must then not release the topics that it still has (V23).
func HandoverStalls(source, standby WitnessEntry) bool {
	ready := standby.Trusts && !standby.Destination.Alone && standby.CopyIsReady()
	return source.Source.Handover && standby.Destination.Handover && ready && !source.Source.Alone && source.Source.Patterns == standby.Destination.Patterns
}
