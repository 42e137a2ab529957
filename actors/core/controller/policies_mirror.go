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
	Policies []SourcePolicy // each key at most once
	// Complete says that the source has no other policy of this kind.
	Complete bool
	// Followed lists the clusters that mirrors follow now. Source takes over the copies that came from any other.
	Followed []core.ClusterID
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
}

// ReplyTo names the request.
func (e PoliciesMirrored) ReplyTo() core.RequestID { return e.Ref }

func (MirrorPolicies) isCommand()  {}
func (PoliciesMirrored) isEffect() {}

func (s *State) mirrorPolicies(c MirrorPolicies) outcome {
	answer := PoliciesMirrored{Ref: c.Ref, Skipped: map[PolicyKey]string{}}
	var writes []Policy
	var origins []OriginRecord
	room := map[PolicyKind]int{PolicyACL: maxACLs - s.acls.Len(), PolicyQuota: maxQuotas - len(s.quotas), PolicyCredential: maxCredentials - len(s.credentials)}[c.Kind]
	for _, offered := range s.withRemovals(c) {
		key, local := offered.Key, s.policy(offered.Key)
		var from core.ClusterID
		if n := len(local.Path); n > 0 {
			from = local.Path[n-1]
		}
		// A policy that has passed through this cluster must not come back, or two sites that mirror each other
		// would keep each other's copies alive after a revocation.
		echo := ignoreEchoedPolicies && slices.Contains(offered.Path, s.cluster)
		if !offered.Exists || echo {
			if from == c.Source || !keepLocalPolicies {
				origins = append(origins, originRecord(key, nil))
				if local.Exists {
					writes = append(writes, Policy{Key: key})
				}
			}
			continue
		}
		same := local.Exists && maps.Equal(local.Limits, offered.Limits) && local.Credential.Equal(offered.Credential)
		foreign := from == "" || from != c.Source && slices.Contains(c.Followed, from)
		switch problem := s.policyProblem(offered.Policy); {
		case offered.Excluded, same && foreign:
		case local.Exists && foreign:
			answer.Skipped[key] = "this cluster has its own, different value"
		case !local.Exists && from != "":
			answer.Skipped[key] = "deleted at this cluster but not at the source; delete it there, or create it here again"
		case problem != "":
			answer.Skipped[key] = problem
		case !local.Exists && room <= 0:
			answer.Skipped[key] = "this cluster has reached its limit for entries of this kind; remove some"
		default:
			if !local.Exists {
				room--
			}
			if !same {
				writes = append(writes, offered.Policy)
			}
			if path := append(slices.Clone(offered.Path), c.Source); !slices.Equal(path, local.Path) {
				origins = append(origins, originRecord(key, path))
			}
		}
	}
	return reply(withOrigins(writePolicies(writes), origins), answer)
}

// withRemovals adds the copies that a complete listing no longer has.
func (s *State) withRemovals(c MirrorPolicies) []SourcePolicy {
	if !c.Complete {
		return c.Policies
	}
	all, listed := slices.Clone(c.Policies), map[PolicyKey]bool{}
	for _, p := range all {
		listed[p.Key] = true
	}
	for _, key := range s.copiedKeys() {
		if key.Kind == c.Kind && !listed[key] {
			all = append(all, SourcePolicy{Policy: Policy{Key: key}})
		}
	}
	return all
}

func (s *State) policyProblem(p Policy) (problem string) {
	switch p.Key.Kind {
	case PolicyACL:
		problem = p.Key.ACL.Check()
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

// madeLocally extends an operator's change: what it creates or updates is no longer a copy, so no mirror removes it. An
// ACL that exists already causes no event and is passed in created. A deleted copy keeps its origin, which is what stops
// the mirror from bringing it back.
func (s *State) madeLocally(out outcome, created []access.Binding) outcome {
	keys := aclKeys(created[:min(len(created), maxACLs)])
	for _, ev := range out.Events {
		if e, ok := ev.(QuotaAltered); ok && len(e.Quota.Limits) > 0 {
			keys = append(keys, e.Quota.key())
		}
		if e, ok := ev.(CredentialAltered); ok && e.Credential.Iterations > 0 {
			keys = append(keys, e.Credential.key())
		}
	}
	var origins []OriginRecord
	for _, key := range keys {
		if s.origins[key] != nil {
			origins = append(origins, originRecord(key, nil))
		}
	}
	return withOrigins(out, origins)
}
