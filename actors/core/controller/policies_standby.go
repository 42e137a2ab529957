package controller

import (
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
)

// precedence says whose state of a policy applies at a standby.
type precedence int8

const (
	byOrigin    precedence = iota // a copy follows, and what was made here stays
	sourceNewer                   // also replaces or deletes what this cluster made while it was the writer
	localNewer                    // the source was restored, or took over before it had the last change
)

// Why a standby differs from its writer in a policy.
const (
	changedAtStandby = "changed at the standby"
	missedByWriter   = "the writer lacks a change that the standby has"
	orderUnknown     = "changed at one site only"
	madeAtBothSites  = "changed at the writer, but the standby keeps the one that it made for itself"
	outsideFilter    = "changed at the writer, but the filter of this mirror leaves it out"
)

// AcknowledgePolicies says that a client is about to be told that its change of a policy holds. It covers all changes so far.
// Answered with Done.
type AcknowledgePolicies struct{ Ref core.RequestID }

func (AcknowledgePolicies) isCommand() {}

func (s *State) acknowledgePolicies(c AcknowledgePolicies) outcome {
	var keys []PolicyKey
	for key, st := range s.stamps {
		if st.unacknowledged {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, comparePolicyKeys)
	origins := make([]OriginRecord, len(keys))
	for i, key := range keys {
		origins[i] = originRecord(key, s.origins[key], stamp{version: s.stamps[key].version})
	}
	return reply(withOrigins(outcome{}, origins), Done{Ref: c.Ref})
}

// neverAcknowledged reports whether the writer lacks a change that this site made before, and of whose success no client was told.
// It would otherwise take effect with the next move.
func (p *policyPlan) neverAcknowledged(offered SourcePolicy, local Policy) bool {
	self := p.state.cluster
	return p.command.Standby && !offered.Excluded && p.state.stamps[local.Key].unacknowledged && local.Version[self] > offered.Version[self]
}

// precedence compares versions. If each site has a change that the other lacks, the source's applies: it is the writer now.
func (p *policyPlan) precedence(offered SourcePolicy, local Policy) precedence {
	if p.command.OnlyNewer && (!offered.Version.hasChangeBeyond(local.Version) || local.Version.hasChangeBeyond(offered.Version)) {
		return localNewer
	}
	if p.neverAcknowledged(offered, local) && unacknowledgedPoliciesYield {
		return sourceNewer
	}
	if p.sourceHasLost(offered, local) {
		return localNewer
	}
	if offered.Excluded || offered.Version == nil || !p.state.storesVersions() {
		return byOrigin
	}
	ours, self, source := local.history(p.state.cluster), p.state.cluster, p.command.Source
	// Each site has a copy of the other's only after a restore. Treated as echoes, both would be removed.
	mutual := offered.Exists && local.Exists && offered.copiedFrom() == self && local.copiedFrom() == source && mutualCopiesSurvive
	relayed, isDeny := offered.Exists && len(offered.Path) > 0, offered.Key.Kind == PolicyACL && offered.Key.ACL.Permission != access.Allow
	revoked := offered.Exists && !local.Exists && !isDeny && ours.hasChangeBeyond(offered.Version) && !offered.Version.hasChangeBeyond(ours)
	switch {
	case mutual && ours[source] > offered.Version[source]:
		return localNewer
	case mutual && offered.Version[self] > ours[self]:
		return sourceNewer
	case relayed && revoked:
		return localNewer // a third site has yet to hear of the deletion
	case !p.command.Standby && !p.command.Writer:
		// While each site mirrors the other, a restored one must not bring back what this site has deleted.
		if revoked && local.copiedFrom() != source && ours[self] > offered.Version[self] && revokedStaysRevoked {
			return localNewer
		}
		return byOrigin
	case p.command.Writer && p.shared(offered, local) && ours.hasChangeBeyond(offered.Version) && writerKeepsItsPolicies:
		return localNewer
	case p.command.Writer:
		return byOrigin
	case len(ours) == 0 && !offered.Exists:
		return sourceNewer // a restored site may bring the policy back, so its deletion is recorded here too
	case len(ours) == 0 && !local.Exists && slices.Index(offered.Path, self) > 0 && !slices.Contains(p.command.Followed, offered.Path[0]):
		return sourceNewer // this site passed it on from a third one, and was wiped since
	case revoked && local.copiedFrom() == self && p.shared(offered, local) && standbyKeepsRevocation:
		return localNewer // it was set here before it was deleted, so its path no longer shows that it was a copy
	case !p.shared(offered, local) && keepUnsharedPolicies, p.changedHere(offered, local) && keepStandbyChanges:
		return byOrigin
	case offered.Version.hasChangeBeyond(ours) && followWritersPolicies:
		return sourceNewer
	case !ours.hasChangeBeyond(offered.Version) || local.sameValue(offered.Policy) || !keepNewerPolicies:
		return byOrigin
	case offered.Exists && isDeny, !offered.Exists && !p.foreign(local):
		return byOrigin // a copy never allows more than its source
	}
	return localNewer
}

// sourceHasLost reports whether the source lacks a policy without having deleted it, as after a restore. A standby that has
// taken nothing over removes an ACL even so, because a copy never allows more than its source.
func (p *policyPlan) sourceHasLost(offered SourcePolicy, local Policy) bool {
	source, keeps := p.command.Source, p.command.Standby && offered.Key.Kind != PolicyACL || p.command.TookOver || p.command.Writer
	// A source that only passed the policy on has no change of its own in the version.
	relayed := offered.Version == nil && local.copiedFrom() == source && local.Version.newest() > 0 && lostRelayedUsersStay
	return keeps && !offered.Excluded && !offered.Exists && local.Exists &&
		(local.Version[source] > offered.Version[source] || relayed) && !offered.Version.hasChangeBeyond(local.Version) && lostUsersStay
}

// shared reports whether the policy was ever copied between the two sites, or was created for both.
func (p *policyPlan) shared(offered SourcePolicy, local Policy) bool {
	theirs := offered.history(p.command.Source)
	for cluster := range local.history(p.state.cluster) {
		if theirs.names(cluster) && cluster != changedByWriter {
			return true
		}
	}
	return false
}

// changedHere reports whether an operator changed the policy at the standby, and the source has never had that change.
func (p *policyPlan) changedHere(offered SourcePolicy, local Policy) bool {
	if local.Version == nil {
		return !local.Exists && local.copiedFrom() == p.command.Source
	}
	// A listing of changes follows an unbroken read of the source, so what it brings is newer.
	st := p.state.stamps[local.Key]
	return st.atStandby && (p.command.Complete || !st.untilListed) && local.Version[p.state.cluster] > offered.Version[p.state.cluster]
}

// settleOrder puts a partial writer's change after all that a complete listing shows, and before the source's later changes.
func (p *policyPlan) settleOrder(offered SourcePolicy, local Policy) {
	if !p.command.Standby || p.command.OnlyNewer || offered.Excluded || !p.state.stamps[local.Key].untilListed || !p.changedHere(offered, local) {
		return
	}
	version := maps.Clone(local.Version)
	if p.shared(offered, local) {
		for cluster, number := range offered.Version {
			version[cluster] = max(version[cluster], number)
		}
	}
	p.origins = append(p.origins, originRecord(local.Key, local.Path, stamp{version: version}))
}

func (p Policy) sameValue(other Policy) bool {
	return p.Exists == other.Exists && (!p.Exists || maps.Equal(p.Limits, other.Limits) && p.Credential.Equal(other.Credential))
}

// outdatedByWriter reports whether the writer has changed its own policy after this site made one with the same key. It
// compares the clocks of two sites, so it decides only about a notice.
func (p *policyPlan) outdatedByWriter(offered SourcePolicy, local Policy) bool {
	return local.Exists && offered.Version.names(changedByWriter) && offered.Version[p.command.Source] > local.Version[p.state.cluster]
}

// reportDifferences names the policies that the plan leaves different from the source's, if they are shared or a failover
// would undo a change of the writer.
func (p *policyPlan) reportDifferences(all []SourcePolicy) {
	written := map[PolicyKey]bool{}
	for _, w := range p.writes {
		written[w.Key] = true
	}
	for _, offered := range all {
		key, local := offered.Key, p.state.policy(offered.Key)
		ours := local.history(p.state.cluster)
		switch {
		case written[key], p.answer.Failed[key], local.sameValue(offered.Policy):
		case offered.Excluded:
			if local.Exists && offered.Version.names(p.state.cluster) && offered.Version.hasChangeBeyond(ours) {
				p.answer.Differs[key] = outsideFilter
			}
		case !p.shared(offered, local) && !ours.names(p.command.Source) && !ours.names(createdForPair):
			if p.outdatedByWriter(offered, local) {
				p.answer.Differs[key] = madeAtBothSites
			}
		case p.changedHere(offered, local):
			p.answer.Differs[key] = changedAtStandby
		case ours.hasChangeBeyond(offered.Version) && (offered.Version != nil || !offered.Exists):
			p.answer.Differs[key] = missedByWriter
		default:
			p.answer.Differs[key] = orderUnknown
		}
	}
}
