package controller

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
)

// MirrorPolicies makes the policies that were copied from a source follow it. A policy and the record of where it came
// from change in one journal append, so a crash cannot turn a copy into a local policy. Answered with PoliciesMirrored.
type MirrorPolicies struct {
	Ref      core.RequestID
	Source   core.ClusterID
	Kind     PolicyKind
	Policies []SourcePolicy // each key at most once; of ACLs, at least every DENY that the source has
	// Complete says that the source has no other policy of this kind.
	Complete bool
	// Followed lists the clusters that mirrors follow now. Source takes over the copies that came from any other.
	Followed []core.ClusterID
	// OpenUnlessNamed is this cluster's allow.everyone.if.no.acl.found, under which removing an ALLOW can open a resource.
	OpenUnlessNamed bool
	// Standby says that the source mirrors no topic of this cluster, so its changes to shared policies apply here.
	Standby bool
	// Writer says that this cluster writes the topics that both have, so its own changes to shared policies stay.
	Writer bool
	// TookOver says that this cluster writes topics that it has taken over from the source, so their clients need its ACLs.
	TookOver bool
	// OnlyNewer says that the source may have been restored, so only a version that succeeds this cluster's applies.
	OnlyNewer bool
}

// SourcePolicy is a policy as the source has it.
type SourcePolicy struct {
	Policy
	// Excluded says that the mirror's filter does not select it: it is neither created nor updated.
	Excluded bool
}

// PoliciesMirrored answers MirrorPolicies with the reason for each policy that was not copied.
type PoliciesMirrored struct {
	Ref     core.RequestID
	Skipped map[PolicyKey]string
	// Failed has those of Skipped that no operator chose to leave out.
	Failed map[PolicyKey]bool
	// Differs has the reason for each policy in which a standby stays different from its source; see reportDifferences.
	Differs map[PolicyKey]string
}

// ReplyTo names the request.
func (e PoliciesMirrored) ReplyTo() core.RequestID { return e.Ref }

func (MirrorPolicies) isCommand()  {}
func (PoliciesMirrored) isEffect() {}

const limitReached = "this cluster has reached its limit for entries of this kind; remove some, or select fewer"

// policyPlan collects the changes of one MirrorPolicies.
type policyPlan struct {
	state   *State
	command MirrorPolicies
	answer  PoliciesMirrored
	room    int // for more policies of the kind
	writes  []Policy
	origins []OriginRecord
	yielded map[PolicyKey]bool // the source's state replaces the local one, whoever made that
	// skippedDeny is set if OnlyNewer has left out a DENY that the source enforces.
	skippedDeny bool
}

func (s *State) mirrorPolicies(c MirrorPolicies) outcome {
	p := policyPlan{state: s, command: c, yielded: map[PolicyKey]bool{},
		answer: PoliciesMirrored{Ref: c.Ref, Skipped: map[PolicyKey]string{}, Failed: map[PolicyKey]bool{}, Differs: map[PolicyKey]string{}}}
	p.room = map[PolicyKind]int{PolicyACL: maxACLs - s.acls.Len(), PolicyQuota: maxQuotas - len(s.quotas), PolicyCredential: maxCredentials - len(s.credentials)}[c.Kind]
	var present, echoed []SourcePolicy
	knowsDeletions := s.deletionsRecorded() < maxDeletionsRecorded
	all := s.withRemovals(c)
	for _, offered := range all {
		local := s.policy(offered.Key)
		p.settleOrder(offered, local)
		switch p.precedence(offered, local) {
		case localNewer:
			p.skippedDeny = p.skippedDeny || c.OnlyNewer && offered.Exists && !local.Exists && offered.Key.ACL.Permission != access.Allow
			continue
		case sourceNewer:
			p.yielded[offered.Key] = true
		case byOrigin:
		}
		// A policy that has passed through this cluster must not come back, or two sites that mirror each other
		// would keep each other's copies alive after a revocation.
		echo := ignoreEchoedPolicies && slices.Contains(offered.Path, s.cluster)
		if offered.Exists && (!echo || p.yielded[offered.Key] || knowsDeletions && s.hasLost(offered.Policy)) {
			present = append(present, offered)
			continue
		}
		deletion := offered.Version
		if offered.Exists {
			echoed, deletion = append(echoed, offered), nil
		}
		if local.copiedFrom() == c.Source || p.yielded[offered.Key] || !keepLocalPolicies {
			p.remove(local, deletion)
		}
	}
	if c.Kind == PolicyACL && denyBeforeAllow {
		p.copyACLs(present, echoed)
	} else {
		for _, offered := range present {
			p.copy(offered, "")
		}
	}
	if c.Standby {
		p.reportDifferences(all)
	}
	changing := map[PolicyKey]bool{}
	for _, r := range p.origins {
		changing[r.key()] = true
	}
	return reply(withOrigins(writePolicies(p.writes), slices.Concat(s.forgetOldDeletions(changing), p.origins)), p.answer)
}

// copiedFrom is empty for a policy that was created in this cluster.
func (p Policy) copiedFrom() core.ClusterID {
	if len(p.Path) == 0 {
		return ""
	}
	return p.Path[len(p.Path)-1]
}

// foreign reports whether a local policy belongs to an operator or to the mirror of another source.
func (p *policyPlan) foreign(local Policy) bool {
	from := local.copiedFrom()
	return !p.yielded[local.Key] && (from == "" || from != p.command.Source && slices.Contains(p.command.Followed, from))
}

// record stores the path and the version of a policy, unless it has them.
func (p *policyPlan) record(local Policy, path []core.ClusterID, version PolicyVersion) {
	if !p.state.storesVersions() {
		version = nil
	}
	if !slices.Equal(path, local.Path) || !maps.Equal(version, local.Version) {
		p.origins = append(p.origins, originRecord(local.Key, path, stamp{version: version}))
	}
}

// remove drops the path too, so the policy can be copied again. deletion is nil unless the source has deleted it.
func (p *policyPlan) remove(local Policy, deletion PolicyVersion) {
	p.record(local, nil, deletion)
	if local.Exists {
		p.writes = append(p.writes, Policy{Key: local.Key})
		p.room++
	}
}

func (p *policyPlan) fail(key PolicyKey, reason string) {
	p.answer.Skipped[key], p.answer.Failed[key] = reason, true
}

// copy creates or updates one policy. If withheld gives a reason, it creates nothing.
func (p *policyPlan) copy(offered SourcePolicy, withheld string) {
	key, local := offered.Key, p.state.policy(offered.Key)
	same := local.sameValue(offered.Policy)
	switch problem := p.state.policyProblem(offered.Policy); {
	case offered.Excluded, same && p.foreign(local):
	case local.Exists && p.foreign(local):
		p.answer.Skipped[key] = "this cluster has its own, different value"
	case !local.Exists && local.copiedFrom() != "" && local.copiedFrom() != p.state.cluster && !p.yielded[key]:
		p.answer.Skipped[key] = deletedHere
	case problem != "":
		if key.Kind == PolicyCredential && local.Exists {
			p.remove(local, nil) // the previous password must not outlive its replacement
		}
		p.fail(key, problem)
	case !local.Exists && withheld != "":
		p.fail(key, withheld)
	case !local.Exists && p.room <= 0:
		p.fail(key, limitReached)
	default:
		if !local.Exists {
			p.room--
		}
		if !same {
			p.writes = append(p.writes, offered.Policy)
		}
		path := append(slices.Clone(offered.Path), p.command.Source)
		if at := slices.Index(path, p.state.cluster); at >= 0 && (p.yielded[key] || p.state.hasLost(offered.Policy)) {
			path = append([]core.ClusterID(nil), path[:at]...) // this cluster had it before, and was restored or wiped
		}
		p.record(local, path, offered.Version)
	}
}

const deletedHere = "deleted at this cluster but not at the source; delete it there, or create it here again"

// withRemovals adds the recorded policies that a complete listing does not have.
func (s *State) withRemovals(c MirrorPolicies) []SourcePolicy {
	if !c.Complete {
		return c.Policies
	}
	all, listed := slices.Clone(c.Policies), map[PolicyKey]bool{}
	for _, p := range all {
		listed[p.Key] = true
	}
	for _, key := range s.recordedKeys() {
		if key.Kind == c.Kind && !listed[key] {
			all = append(all, SourcePolicy{Key: key})
		}
	}
	return all
}

func (s *State) policyProblem(p Policy) (problem string) {
	switch p.Key.Kind {
	case PolicyACL:
		problem = p.Key.ACL.Check()
		// Kafka validates ranges, so the source probably enforces this DENY in a way that this cluster would not.
		if b := p.Key.ACL; problem == "" && b.Permission == access.Deny && b.HasInvalidRange() {
			problem = fmt.Sprintf("host %.100q is not a valid address range; replace the ACL at the source", b.Host)
		}
	case PolicyQuota:
		_, problem = judgeQuota(p.quota())
	case PolicyCredential:
		_, problem = s.judgeCredential(CredentialChange{Of: p.Key.User, Credential: p.Credential})
	default:
		problem = fmt.Sprintf("unknown kind %d", p.Key.Kind)
	}
	return problem
}

func (p Policy) quota() QuotaAlteration {
	q := QuotaAlteration{Entity: p.Key.Quota}
	for _, name := range slices.Sorted(maps.Keys(p.Limits)) {
		q.Limits = append(q.Limits, QuotaLimit{Key: name, Value: p.Limits[name]})
	}
	return q
}

func writePolicies(writes []Policy) outcome {
	var added, removed []access.Binding
	var events []Event
	var facts []image.Fact
	for _, p := range writes {
		switch p.Key.Kind {
		case PolicyACL:
			if p.Exists {
				added = append(added, p.Key.ACL)
			} else {
				removed = append(removed, p.Key.ACL)
			}
		case PolicyQuota:
			r := p.quota().changed(QuotaRecord{})
			events, facts = append(events, QuotaAltered{Quota: r}), append(facts, quotaFact(r))
		case PolicyCredential:
			r := CredentialRecord{User: p.Key.User.User, Mechanism: int8(p.Key.User.Mechanism),
				Salt: p.Credential.Salt, StoredKey: p.Credential.StoredKey, ServerKey: p.Credential.ServerKey, Iterations: p.Credential.Iterations}
			events, facts = append(events, CredentialAltered{Credential: r}), append(facts, credentialFact(r))
		}
	}
	out := alteredACLs(added, removed)
	if len(events) == 0 {
		return out
	}
	out.Events = append(out.Events, events...)
	return publish(out, facts...)
}

func withOrigins(out outcome, origins []OriginRecord) outcome {
	for part := range slices.Chunk(origins, aclsPerEvent) {
		out.Events = append(out.Events, OriginsChanged{Origins: part})
	}
	return out
}
