package controller

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// Elections in a multi-node site need no log ends as long as one ISR member has kept running or was shut down cleanly:
// it has every acknowledged record and covers every published floor. A member that crashed is unverified, because its
// disk may have been rolled back. If only such members remain, the partition is offline until two replicas that should
// be complete have reported their log ends, and the longer log wins.

// ReportLogEnds gives the ends of a node's replicas of offline partitions. Answered with Done.
type ReportLogEnds struct {
	Ref  core.RequestID
	Boot core.Incarnation
	Logs []FinalLog
}

// FinalLog is the end of a log that cannot change, because the replica knows that Epoch has no leader.
type FinalLog struct {
	ReplicaLog
	Epoch core.LeaderEpoch
}

func (ReportLogEnds) isCommand() {}

func (s *State) reportLogEnds(c ReportLogEnds) outcome {
	var reported []PartitionRecord
	for _, l := range c.Logs {
		_, p, known := s.partition(l.ID)
		current := l.Epoch == p.LeaderEpoch && c.Boot == s.nodes[l.Replica].Boot
		if known && slices.Contains(s.awaited(p), l.Replica) && (current || !ignoreStaleLogEnds) {
			p.Ends = append(slices.Clone(p.Ends), LogEndRecord{Broker: l.Replica, LastEpoch: l.LastEpoch, LEO: l.LEO})
			reported = append(reported, p)
		}
	}
	d := s.draft()
	d.commit(reported)
	return reply(d.outcome(), Done{Ref: c.Ref})
}

// awaited lists the serving replicas of an offline partition that have not reported their log ends.
func (s *State) awaited(p PartitionRecord) []core.ReplicaID {
	if !s.multiNode() || p.Leader != core.NoReplica {
		return nil
	}
	return filter(p.Replicas, func(id core.ReplicaID) bool { return s.serves(id) && !p.reported(id) })
}

func (p PartitionRecord) reported(id core.ReplicaID) bool {
	return slices.ContainsFunc(p.Ends, func(e LogEndRecord) bool { return e.Broker == id })
}

func (p PartitionRecord) end(id core.ReplicaID) ReplicaLog {
	for _, e := range p.Ends {
		if e.Broker == id {
			return ReplicaLog{LastEpoch: e.LastEpoch, LEO: e.LEO}
		}
	}
	return ReplicaLog{LastEpoch: core.NoEpoch, LEO: core.Unknown}
}

// holders are the replicas that were given every acknowledged record and are not known to have lost any. ISR members
// come first, in order of preference.
func (p PartitionRecord) holders() []core.ReplicaID {
	return except(slices.Concat(filter(p.Replicas, in(p.ISR)), p.Eligible), p.Lossy)
}

// settle brings a partition of a multi-node site into line with the state of its nodes.
func (s *State) settle(p PartitionRecord) PartitionRecord {
	ends := p.Ends
	p.Ends = nil
	for _, e := range ends {
		if s.serves(e.Broker) {
			p.Ends = append(p.Ends, e)
		}
	}
	trusted := filter(except(p.ISR, slices.Concat(p.Lossy, p.Unverified)), func(id core.ReplicaID) bool { return s.brokers[id].Live })
	if slices.Contains(trusted, p.Leader) {
		p = s.withISR(p, trusted)
	} else if candidates := filter(filter(p.Replicas, in(trusted)), s.serves); len(candidates) > 0 {
		p = s.withISR(p.ledBy(s.connectedFirst(p, candidates)[0]), trusted)
	} else {
		p = s.recover(p.ledBy(core.NoReplica))
	}
	p.Prefer = p.Leader != p.Replicas[0] && (p.Prefer || !s.serves(p.Replicas[0]))
	return p
}

func (p PartitionRecord) ledBy(leader core.ReplicaID) PartitionRecord {
	if leader != p.Leader {
		for _, e := range p.Ends {
			p.LeaderEpoch = max(p.LeaderEpoch, e.LastEpoch)
		}
		p.Leader, p.LeaderEpoch, p.Ends, p.Text = leader, p.LeaderEpoch+1, nil, ""
	}
	return p
}

// withISR sets the ISR of a partition that has a leader. A leader below its minimum ISR commits nothing, so the
// replicas that left last are still complete.
func (s *State) withISR(p PartitionRecord, isr []core.ReplicaID) PartitionRecord {
	holders := p.holders()
	minISR := int(s.minISR(s.topics[p.Topic], s.moving[p.id()].factor(p)))
	p.ISR, p.Eligible = isr, nil
	// A node that shuts down leaves at once only if enough remain. The whole site may be stopping, and it could then lead
	// after the restart only as a member.
	if staying := filter(isr, func(id core.ReplicaID) bool { return !s.nodes[id].Leaving }); len(staying) >= max(2, minISR) {
		p.ISR = filter(isr, func(id core.ReplicaID) bool { return id == p.Leader || slices.Contains(staying, id) })
	}
	if s.multiNode() && len(p.ISR) < minISR && rememberEligible {
		p.Eligible = except(holders, p.ISR)
	}
	p.Unverified = filter(p.Unverified, in(p.Eligible))
	return p
}

// recover elects a leader for an offline partition if enough replicas have reported.
func (s *State) recover(p PartitionRecord) PartitionRecord {
	holders, members := p.holders(), except(p.ISR, p.Lossy)
	reported := filter(holders, p.reported)
	complete := len(reported) >= 2 || len(reported) == 1 && (len(holders) == 1 || !slices.Contains(p.Unverified, reported[0]))
	// A holder that is back after a crash is about to report. It may be the last leader, with records that a mirror has confirmed.
	if slices.ContainsFunc(filter(s.awaited(p), in(holders)), in(p.Unverified)) && compareAllThatAreBack {
		complete = false
	}
	// The last leader may hold acks=1 records, so an intact ISR member is always waited for.
	if complete && (len(members) == 0 || slices.ContainsFunc(members, p.reported)) {
		leader := p.longest(reported)
		next := p.ledBy(leader)
		if len(except(reported, p.Unverified)) == 0 {
			next.LastUnverified = next.LeaderEpoch
		}
		return s.withISR(next, filter(holders, func(id core.ReplicaID) bool {
			return id == leader || slices.Contains(members, id) && p.end(id) == p.end(leader)
		}))
	}
	if others := filter(except(p.Replicas, p.Lossy), p.reported); len(others) > 0 && len(s.awaited(p)) == 0 && s.uncleanAllowed(s.topics[p.Topic]) {
		return p.electUnclean(others)
	}
	down := filter(holders, func(id core.ReplicaID) bool { return !s.serves(id) })
	switch {
	case len(holders) == 0:
		p.Text = fmt.Sprintf("offline: acknowledged records may be missing on %s, and no other replica was in sync; accept the loss with clusterctl partitions accept-loss", brokers(p.ISR))
	case len(down) == 0:
		p.Text = "offline: comparing the logs of " + brokers(holders)
	default:
		p.Text = fmt.Sprintf("offline: acknowledged records may exist only on %s; start node %d, or run clusterctl brokers replace %[2]d if its disk is lost", brokers(down), down[0])
	}
	return p
}

// longest returns the first of the candidates with the highest reported end.
func (p PartitionRecord) longest(candidates []core.ReplicaID) core.ReplicaID {
	best := candidates[0]
	for _, id := range candidates {
		if longer(p.end(id), p.end(best)) && recoverLongestLog {
			best = id
		}
	}
	return best
}

func (p PartitionRecord) electUnclean(candidates []core.ReplicaID) PartitionRecord {
	p = p.ledBy(p.longest(candidates))
	p.ISR, p.Eligible, p.Unverified, p.LastUnclean = []core.ReplicaID{p.Leader}, nil, nil, p.LeaderEpoch
	p.Lossy = except(p.Lossy, p.ISR)
	return p
}

// acceptNodeLoss is AcceptLoss for an offline partition of a multi-node site.
func (s *State) acceptNodeLoss(ref core.RequestID, t *topic, p PartitionRecord) outcome {
	candidates, refusal := filter(p.Replicas, p.reported), ""
	switch {
	case len(p.holders()) > 0:
		refusal = p.Text
	case len(s.awaited(p)) > 0:
		refusal = fmt.Sprintf("waiting for the log end of %s; retry", brokers(s.awaited(p)))
	case len(candidates) == 0:
		refusal = "no replica is up; start one of " + brokers(p.Replicas)
	}
	if refusal != "" {
		return reply(outcome{}, Done{Ref: ref, Code: perr.EligibleLeadersNotAvailable, Text: fmt.Sprintf("%s/%d: %s", t.name, p.Index, refusal)})
	}
	d, next := s.draft(), p.electUnclean(candidates)
	d.commit([]PartitionRecord{next})
	return reply(d.outcome(), Done{Ref: ref, Text: fmt.Sprintf("%s/%d is led by broker %d in epoch %d", t.name, p.Index, next.Leader, next.LeaderEpoch)})
}
