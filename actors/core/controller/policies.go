package controller

import (
	"cmp"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
)

// PolicyKind is one of the kinds of cluster-wide client policy that a mirror can copy.
type PolicyKind int8

// The kinds of policy. The numbers are journaled and sent to other clusters.
const (
	PolicyACL        PolicyKind = 1
	PolicyQuota      PolicyKind = 2
	PolicyCredential PolicyKind = 3
)

// PolicyKey identifies one ACL, quota or SCRAM credential. Only the field of its Kind is set.
type PolicyKey struct {
	Kind  PolicyKind
	ACL   access.Binding
	Quota image.QuotaEntity
	User  access.UserMechanism
}

// Policy is the state of one PolicyKey in one cluster.
type Policy struct {
	Key        PolicyKey
	Exists     bool
	Limits     map[string]float64 // of a quota
	Credential access.Credential
	// Path lists the clusters it was copied through, starting where it was created. Empty: it was created here.
	// Only this cluster: it was created and deleted here.
	Path    []core.ClusterID
	Version PolicyVersion // nil if no cluster that records versions has changed it
}

// ExportPolicies is answered with PoliciesExported.
type ExportPolicies struct {
	Ref  core.RequestID
	Keys []PolicyKey // nil: all that exist, and the deleted ones that have a version
}

// PoliciesExported answers ExportPolicies.
type PoliciesExported struct {
	Ref      core.RequestID
	Policies []Policy
}

// ReplyTo names the request.
func (e PoliciesExported) ReplyTo() core.RequestID { return e.Ref }

func (ExportPolicies) isCommand()  {}
func (PoliciesExported) isEffect() {}

func (s *State) exportPolicies(c ExportPolicies) outcome {
	keys := c.Keys
	if keys == nil {
		keys = aclKeys(s.acls.Selected(access.Everything()))
		for _, q := range s.quotasInOrder() {
			keys = append(keys, q.key())
		}
		for _, r := range s.credentialsInOrder() {
			keys = append(keys, r.key())
		}
		keys = append(keys, s.deletedKeys()...)
	}
	answer := PoliciesExported{Ref: c.Ref}
	for _, key := range keys {
		answer.Policies = append(answer.Policies, s.policy(key))
	}
	return reply(outcome{}, answer)
}

func (s *State) policy(key PolicyKey) Policy {
	p := Policy{Key: key, Path: s.origins[key], Version: s.stamps[key].version}
	switch key.Kind {
	case PolicyACL:
		p.Exists = s.acls.Has(key.ACL)
	case PolicyQuota:
		p.Limits = map[string]float64{}
		for _, l := range s.quotas[key.Quota].Limits {
			p.Exists, p.Limits[l.Key] = true, l.Value
		}
	case PolicyCredential:
		r, exists := s.credentials[key.User]
		p.Exists, p.Credential = exists, access.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: r.Iterations}
	}
	return p
}

// ChangedPolicies lists the policies whose value or origin an event changes.
func ChangedPolicies(ev Event) (keys []PolicyKey) {
	switch ev := ev.(type) {
	case ACLsAltered:
		keys = aclKeys(bindings(slices.Concat(ev.Added, ev.Removed)))
	case QuotaAltered:
		keys = append(keys, ev.Quota.key())
	case CredentialAltered:
		keys = append(keys, ev.Credential.key())
	case OriginsChanged:
		for _, r := range ev.Origins {
			keys = append(keys, r.key())
		}
	default: // changes no policy
	}
	return keys
}

func aclKeys(list []access.Binding) (keys []PolicyKey) {
	for _, b := range list {
		keys = append(keys, PolicyKey{Kind: PolicyACL, ACL: b})
	}
	return keys
}

func (q QuotaRecord) key() PolicyKey { return PolicyKey{Kind: PolicyQuota, Quota: q.entity()} }

func (r CredentialRecord) key() PolicyKey {
	return PolicyKey{Kind: PolicyCredential, User: access.UserMechanism{User: r.User, Mechanism: access.Mechanism(r.Mechanism)}}
}

func (r OriginRecord) key() PolicyKey {
	return PolicyKey{Kind: PolicyKind(r.Kind), ACL: bindings([]ACLRecord{r.ACL})[0], Quota: r.Quota.entity(),
		User: access.UserMechanism{User: r.User, Mechanism: access.Mechanism(r.Mechanism)}}
}

func (k PolicyKey) quotaRecord() QuotaRecord {
	return QuotaAlteration{Entity: k.Quota}.changed(QuotaRecord{})
}

func originRecord(key PolicyKey, path []core.ClusterID, st stamp) OriginRecord {
	return OriginRecord{Kind: int8(key.Kind), ACL: aclRecords([]access.Binding{key.ACL})[0], Quota: key.quotaRecord(),
		User: key.User.User, Mechanism: int8(key.User.Mechanism), Path: path, Version: st.version.Records(), AtStandby: st.atStandby, Unacknowledged: st.unacknowledged,
		UntilListed: st.untilListed}
}

func (s *State) setOrigins(records []OriginRecord) {
	for _, r := range records {
		if len(r.Path) == 0 {
			delete(s.origins, r.key())
		} else {
			s.origins[r.key()] = r.Path
		}
		if version := VersionOf(r.Version); version == nil {
			delete(s.stamps, r.key())
		} else {
			s.stamps[r.key()] = stamp{version: version, atStandby: r.AtStandby, unacknowledged: r.Unacknowledged, untilListed: r.UntilListed}
		}
	}
}

func comparePolicyKeys(a, b PolicyKey) int {
	switch {
	case a.Kind != b.Kind:
		return cmp.Compare(a.Kind, b.Kind)
	case a.Kind == PolicyACL:
		return access.Compare(a.ACL, b.ACL)
	case a.Kind == PolicyQuota:
		return compareQuotas(a.quotaRecord(), b.quotaRecord())
	}
	return cmp.Or(cmp.Compare(a.User.User, b.User.User), cmp.Compare(a.User.Mechanism, b.User.Mechanism))
}

// recordedKeys lists the policies that have a path or a version.
func (s *State) recordedKeys() []PolicyKey {
	keys := slices.Collect(maps.Keys(s.origins))
	for key := range s.stamps {
		if s.origins[key] == nil {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, comparePolicyKeys)
	return keys
}

func (s *State) originsInOrder() (records []OriginRecord) {
	for _, key := range s.recordedKeys() {
		records = append(records, originRecord(key, s.origins[key], s.stamps[key]))
	}
	return records
}
