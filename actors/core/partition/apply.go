package partition

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
)

// Apply is total: what happened has happened.
func Apply(s *State, ev Event) {
	switch e := ev.(type) {
	case BatchAppended:
		s.appended(e)
	case BatchCleaned:
		s.cleanedBatch(e)
	case LogCleaned:
		s.cleaned, s.horizon = max(s.cleaned, e.To), e.Horizon
		s.cleaning, s.compactedUnder = cleaning{}, s.compactedUnder.loosest(e.Under)
		if !e.RemovalsMarked {
			s.unmarkedRemovals(e.To)
		}
	case RemovalMarked:
		s.removal = e.Mark
	case CleaningBegan:
		s.cleaning = cleaning{pass: e.Pass, limit: e.Limit}
	case LogTruncated:
		s.truncated(e.To)
	case LeaderEpochBegan:
		s.led = max(s.led, e.Epoch)
		s.noteLed(e.Epoch)
	case SourceEpochAdopted:
		s.adopted, s.adoptedOf, s.mirroring = e.SourceEpoch, e.Incarnation, true
	case SourceHighWatermarkTracked:
		s.sourceHW, s.completeAt = max(s.sourceHW, e.HW), max(s.completeAt, e.CompleteAt)
	case MirrorHighWatermarkCheckpointed:
		s.note = max(s.note, min(e.HW, s.leo))
		s.hw = max(s.hw, s.note)
	case MirroringFenced:
		s.fenced, s.mirroring, s.wasFenced = max(s.fenced, e.Session), false, true
		s.lme, s.fencedLEO = e.LME, e.LEO
		s.current, s.adopting = false, nil
	case LogRejoined:
		s.applyRejoined(e)
	case LogStartedAt:
		s.startedAt(e.Start)
	case LogStartAdvanced:
		s.startAdvanced(e.To)
	case ProducersForgotten:
		s.forgetBelow(e.Before)
	case Led:
		s.take(e.Lead)
	case LeadUpdated:
		s.updateLead(e.Lead)
	case Followed:
		s.follow(e.Follow)
	case FollowerAligned:
		s.setFollower(follower{ID: e.Follower, Aligned: true, Pushing: true})
	case BatchPushed:
		s.pushed(e)
	case FollowerReported:
		s.credited(e)
	case Joined:
		s.copiesWhole = !s.holdsBelow(s.leo) || s.copiesWhole && s.leo < s.tail
		s.joined, s.term, s.tail = true, e.Term, e.Tail
		s.stash, s.stashBytes = nil, 0
	case Left:
		s.joined = false
		s.stash, s.stashBytes = nil, 0
	case BatchesStashed:
		s.stash = append(s.stash[:len(s.stash):len(s.stash)], e.Batches...)
		for _, b := range e.Batches {
			s.stashBytes += int64(len(b.Bytes))
		}
	case StashDrained:
		s.drain(e.From)
	case HighWatermarkLearned:
		s.hw = max(s.hw, min(e.HW, s.leo))
	case HighWatermarkShown:
		s.shown = max(s.shown, min(e.HW, s.leo))
	case ProduceParked:
		if !s.draft {
			put(&s.waits, e.Ref, e.Wait)
		}
	case WaitsEnded:
		for _, ref := range e.Refs {
			delete(s.waits, ref)
		}
	case FirstBatchRefused:
		s.rememberRefused(e)
	case FirstBatchAdmitted:
		s.forgetRefused(e.Producer)
	case VerificationBegan:
		s.addGuard(e)
	case VerificationEnded:
		delete(s.guards, e.Guard)
	case MarkerReceived:
		s.markerReceived(e)
	case AdmissionLearned:
		a := e.Admission
		s.admission = admission{known: true, code: a.Code, text: a.Text, gated: a.Gated, closed: a.Closed, r: a.R, h: a.H}
	case FetchParked:
		if !s.draft {
			put(&s.parked, e.Fetch.Ref, e.Fetch)
		}
	case FetchesWoken:
		for _, ref := range e.Refs {
			delete(s.parked, ref)
		}
		if len(s.parked) == 0 {
			s.parked = nil // an idle partition keeps no empty map
		}
	case AdoptionBegan:
		s.adopting, s.current = &adoption{adopt: e.Adopt, to: e.To, tail: max(e.To, e.Tail), stale: e.Stale}, false
	case AdoptionEnded:
		s.adopting = nil
	case TermBegan:
		s.beginTerm(e)
	case SourceHeard:
		s.heardHW, s.heardStart, s.heardForgotten = max(s.heardHW, e.HW), max(s.heardStart, e.LogStart), max(s.heardForgotten, e.Forgotten)
	case OrphanCheckScheduled:
		s.orphanCheck = e.Check
	case LoweringChanged:
		s.lowering = e.To
	case Troubled:
		s.trouble = e.Text
	case Looked:
		s.lookedAt = e.At
	default:
		panic(fmt.Sprintf("partition: unknown event %T", ev))
	}
}

func (s *State) appended(e BatchAppended) {
	b := e.Batch
	base := core.Offset(b.BaseOffset)
	s.leo = core.Offset(b.LastOffset()) + 1
	s.note = max(s.note, e.Note)
	s.hw = max(s.hw, min(e.Note, s.leo))
	s.noteEpoch(core.LeaderEpoch(b.LeaderEpoch), base)
	s.noteProducer(b)
	s.noteReset(b)
	s.noteTransaction(b)
	s.txns = s.txns.after(b, s.note)
	s.noteEmpty(b)
	if b.Sparse() {
		s.sparse = s.leo
	}
	if core.LeaderEpoch(b.LeaderEpoch) != s.led {
		s.wholeEpochs = nil
	}
}

func (s *State) truncated(to core.Offset) {
	s.wholeEpochs, s.truncatedFrom = nil, max(s.truncatedFrom, s.leo)
	s.leo = min(s.leo, to)
	s.logStart = min(s.logStart, s.leo)
	s.note, s.hw, s.shown = min(s.note, to), min(s.hw, to), min(s.shown, to)
	s.sourceHW, s.heardHW = min(s.sourceHW, to), min(s.heardHW, to)
	s.floorMark = min(s.floorMark, to)
	s.admission.r, s.admission.h = min(s.admission.r, to), min(s.admission.h, to)
	s.epochStart = min(s.epochStart, to)
	s.cutEpochs(to)
	s.cutCleaned(to)
	s.cutProducers(to)
	s.cutNotes(to)
	if transactionsFollowTheLog {
		s.txns = s.txns.cut(to)
	}
}

func (s *State) take(c Lead) {
	hw, waits, parked := s.hw, s.waits, s.parked
	shown := core.Offset(0)
	if s.leading() {
		shown = s.readable()
	}
	s.soft = emptySeat()
	s.waits, s.parked = waits, parked
	s.seat, s.leader, s.epoch, s.epochStart = seatLeader, s.self, c.Epoch, s.leo
	s.hw = max(hw, min(s.note, s.leo))
	s.shown = max(shown, min(s.note, s.leo))
	s.floorMark = s.leo
	s.admission.known = c.Ungated
	s.updateLead(c)
	s.followers = nil
	for _, r := range c.Replicas {
		if r != s.self {
			s.followers = append(s.followers, follower{ID: r})
		}
	}
}

func (s *State) updateLead(c Lead) {
	if c.Session > s.session || c.Role != Mirroring {
		s.current, s.adopting = false, nil
	}
	if s.leading() {
		s.shown = s.readable()
	}
	s.role, s.mirror, s.session = c.Role, c.Mirror, max(s.session, c.Session)
	s.fence, s.opening, s.takeover, s.registered = c.Fence, c.Opening, c.Takeover, c.Registration
	for _, r := range c.Replicas {
		if _, known := s.follower(r); !known && r != s.self {
			s.followers = append(s.followers[:len(s.followers):len(s.followers)], follower{ID: r})
		}
	}
}

func (s *State) follow(c Follow) {
	hw, waits, parked := s.hw, s.waits, s.parked
	s.soft = emptySeat()
	s.waits, s.parked = waits, parked
	s.seat, s.leader, s.epoch = seatFollower, c.Leader, c.Epoch
	s.hw = max(hw, min(s.note, s.leo))
}

func (s *State) beginTerm(e TermBegan) {
	s.term, s.session, s.current, s.adopting = e.Term, e.Session, true, nil
	s.trouble, s.heardStart, s.heardForgotten = "", 0, 0
	outcome := Alignment{Session: e.Session, TailFrom: e.TailFrom, TailTo: e.TailTo}
	if e.Session != s.aligned.Session {
		s.aligned = outcome
	}
	if e.Cut && e.LEO > e.TailTo {
		s.beforeGap = outcome
	}
	if !realignFollowersEachTerm {
		return
	}
	followers := slices.Clone(s.followers)
	for i := range followers {
		followers[i] = follower{ID: followers[i].ID}
	}
	s.followers = followers
}
