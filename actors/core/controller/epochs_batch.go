package controller

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

// RaiseEpochs is RaiseEpoch for many partitions, with one journal entry and one image update.
type RaiseEpochs struct {
	Ref        core.RequestID
	Partitions []MinEpoch
}

// MinEpoch is the lowest leader epoch that a partition should have.
type MinEpoch struct {
	ID  core.PartitionID
	Min core.LeaderEpoch
	// Takeover says that Min ends the mirroring of the partition, and KeepIdempotent which producers survive that.
	Takeover, KeepIdempotent bool
}

// EpochsRaised answers RaiseEpochs, in the order of the request.
type EpochsRaised struct {
	Ref     core.RequestID
	Results []EpochRaised
}

func (RaiseEpochs) isCommand() {}
func (EpochsRaised) isEffect() {}

// ReplyTo implements core.Reply.
func (e EpochsRaised) ReplyTo() core.RequestID { return e.Ref }

func (s *State) raiseEpochs(c RaiseEpochs) (out outcome) {
	var (
		n       = len(c.Partitions)
		ev      = PartitionsChanged{Partitions: make([]PartitionRecord, 0, n)}
		facts   = make([]image.Fact, 0, n)
		results = make([]EpochRaised, 0, n)
		raised  = make(map[core.PartitionID]int, n) // indexes of ev.Partitions
	)
	for _, want := range c.Partitions {
		_, p, known := s.partition(want.ID)
		if !known {
			results = append(results, EpochRaised{Code: perr.UnknownTopicOrPartition, Epoch: core.NoEpoch})
			continue
		}
		if i, repeated := raised[want.ID]; repeated {
			p = ev.Partitions[i]
		}
		// An older node would lead without writing the reset that it defers.
		takeover := want.Takeover && want.Min > p.TakeoverEpoch && s.featureLevel() >= image.FeatureLevel2
		if takeover {
			p.TakeoverEpoch, p.KeepIdempotent = want.Min, want.KeepIdempotent
		}
		if want.Min > p.LeaderEpoch || takeover {
			p.LeaderEpoch = max(p.LeaderEpoch, want.Min)
			p.PartitionEpoch++
			raised[want.ID], ev.Partitions = len(ev.Partitions), append(ev.Partitions, p)
		}
		facts, results = append(facts, s.fact(p)), append(results, EpochRaised{Epoch: p.LeaderEpoch})
	}
	if len(ev.Partitions) > 0 {
		out.Events = []Event{ev}
	}
	if len(facts) > 0 {
		out = publish(out, facts...)
	}
	return reply(out, EpochsRaised{Ref: c.Ref, Results: results})
}
