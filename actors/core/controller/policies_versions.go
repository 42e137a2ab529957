package controller

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
)

// PolicyVersion has the number of the last change that each cluster made to a policy, or 0 if the cluster only had it.
// A copy carries the version of its source, and a deleted policy keeps one. So two sites can tell whether they share a
// policy, and which of them has a change that the other lacks. A value is never modified.
type PolicyVersion map[core.ClusterID]int64

// createdForPair is a key in the version of a policy that the writer of a pair created, or one that had just handed over.
// Such a policy is shared even if a failover came before its first copy.
const createdForPair core.ClusterID = ""

// changedByWriter is a key in the version of a policy that the writer of a pair has changed. It makes no policy shared.
const changedByWriter core.ClusterID = "*"

// maxVersionClusters bounds a version that another cluster sends.
const maxVersionClusters = 32

// SiteRole is the part that this cluster plays for its mirrors when an operator changes a policy.
type SiteRole int8

// The roles.
const (
	SiteAlone   SiteRole = iota // neither of the others
	SiteWriter                  // a SYNC mirror follows it, or it has taken over from another cluster
	SiteStandby                 // it has copies of another cluster's topics
	// SiteWaitingWriter holds its response for the standby, and sends AcknowledgePolicies before it reports a success.
	SiteWaitingWriter
	// SiteFormerWriter has handed its topics over, and does not follow its successor yet. Clients may still take it for the writer.
	SiteFormerWriter
	// SitePartialWriter has taken some topics over, and still has copies of others.
	SitePartialWriter
)

func (r SiteRole) writes() bool {
	return r == SiteWriter || r == SiteWaitingWriter || r == SitePartialWriter
}

// stamp is what a cluster records of a policy besides its value and its path.
type stamp struct {
	version   PolicyVersion
	atStandby bool // the last change was made here while this site had copies
	// untilListed limits atStandby for a change by a SitePartialWriter: it outlasts only what the source had changed before.
	untilListed bool
	// unacknowledged is set from a change as SiteWaitingWriter until the next AcknowledgePolicies.
	unacknowledged bool
}

// hasChangeBeyond reports whether v includes a change that other lacks.
func (v PolicyVersion) hasChangeBeyond(other PolicyVersion) bool {
	for cluster, number := range v {
		if number > other[cluster] {
			return true
		}
	}
	return false
}

func (v PolicyVersion) names(cluster core.ClusterID) bool {
	_, named := v[cluster]
	return named
}

func (v PolicyVersion) newest() (number int64) {
	for _, n := range v {
		number = max(number, n)
	}
	return number
}

// Records lists the version in the order of its clusters.
func (v PolicyVersion) Records() (records []ChangeRecord) {
	for _, cluster := range slices.Sorted(maps.Keys(v)) {
		records = append(records, ChangeRecord{Cluster: cluster, Number: v[cluster]})
	}
	return records
}

// VersionOf is the inverse of Records. It returns nil for a list that is empty or too long.
func VersionOf(records []ChangeRecord) PolicyVersion {
	if len(records) == 0 || len(records) > maxVersionClusters {
		return nil
	}
	v := PolicyVersion{}
	for _, r := range records {
		v[r.Cluster] = r.Number
	}
	return v
}

// history adds to the version the clusters that had the policy, which is all that is known of one from release 0.3.
func (p Policy) history(at core.ClusterID) PolicyVersion {
	v := PolicyVersion{}
	for _, cluster := range p.Path {
		v[cluster] = 0
	}
	if p.Exists {
		v[at] = 0
	}
	maps.Copy(v, p.Version)
	return v
}

func (s *State) storesVersions() bool { return s.featureLevel() >= image.FeatureLevel3 }

// nextStamp records an operator's change. A restored cluster has forgotten its last number, so the clock keeps the next
// one above it. Numbers of different clusters never decide between two values.
func (s *State) nextStamp(key PolicyKey, role SiteRole, now core.Now, changes bool) stamp {
	if !s.storesVersions() {
		return stamp{}
	}
	before := s.policy(key)
	v := before.history(s.cluster)
	if (role.writes() || role == SiteFormerWriter) && !before.Exists {
		v[createdForPair] = 0
	} else if role.writes() {
		v[changedByWriter] = 0
	}
	v[s.cluster] = max(min(v[s.cluster], math.MaxInt64-1)+1, now.Wall)
	// A request that changes nothing must not keep the other site's later changes out.
	atStandby := role == SiteStandby || role == SitePartialWriter && (changes || s.stamps[key].atStandby)
	untilListed := role == SitePartialWriter && (changes || s.stamps[key].untilListed)
	return stamp{version: v, atStandby: atStandby, untilListed: untilListed, unacknowledged: role == SiteWaitingWriter}
}

// madeLocally extends an operator's change: what it creates or updates is no longer a copy. A deleted copy keeps its
// path, which is what stops the mirror from bringing it back. The policies in confirmed are those that the request sets
// to the state that they have; that causes no event, but the other site may have another state.
func (s *State) madeLocally(out outcome, role SiteRole, now core.Now, confirmed []PolicyKey) outcome {
	exists := map[PolicyKey]bool{}
	for _, key := range confirmed {
		exists[key] = s.policy(key).Exists
	}
	changed := changedPolicies(out.Events)
	maps.Copy(exists, changed)
	var origins []OriginRecord
	room := maxDeletionsRecorded - s.deletionsRecorded()
	for _, key := range slices.SortedFunc(maps.Keys(exists), comparePolicyKeys) {
		path := s.origins[key]
		_, hasEvent := changed[key]
		if exists[key] {
			path = nil
		} else if hasEvent && path == nil && room > 0 {
			path, room = []core.ClusterID{s.cluster}, room-1
		}
		if next := s.nextStamp(key, role, now, hasEvent); next.version != nil || !slices.Equal(path, s.origins[key]) {
			origins = append(origins, originRecord(key, path, next))
		}
	}
	return withOrigins(out, slices.Concat(s.forgetOldDeletions(exists), origins))
}

// changedPolicies says for each policy that the events change whether it exists afterwards.
func changedPolicies(events []Event) map[PolicyKey]bool {
	exists := map[PolicyKey]bool{}
	for _, ev := range events {
		switch ev := ev.(type) {
		case ACLsAltered:
			for i, key := range ChangedPolicies(ev) {
				exists[key] = i < len(ev.Added)
			}
		case QuotaAltered:
			exists[ev.Quota.key()] = len(ev.Quota.Limits) > 0
		case CredentialAltered:
			exists[ev.Credential.key()] = ev.Credential.Iterations > 0
		default: // changes no policy
		}
	}
	return exists
}

// forgetOldDeletions drops the versions of the oldest deleted policies beyond the bound, except those that are changing.
func (s *State) forgetOldDeletions(changing map[PolicyKey]bool) (origins []OriginRecord) {
	if len(s.stamps) <= maxDeletionsRecorded || len(changing) == 0 {
		return nil
	}
	deleted := slices.DeleteFunc(s.deletedKeys(), func(key PolicyKey) bool { _, found := changing[key]; return found })
	slices.SortStableFunc(deleted, func(a, b PolicyKey) int {
		return cmp.Compare(s.stamps[a].version.newest(), s.stamps[b].version.newest())
	})
	for _, key := range deleted[:max(0, len(deleted)-maxDeletionsRecorded)] {
		origins = append(origins, originRecord(key, s.origins[key], stamp{}))
	}
	return origins
}

// deletedKeys lists the policies that have a version and do not exist.
func (s *State) deletedKeys() (keys []PolicyKey) {
	for key := range s.stamps {
		if !s.policy(key).Exists {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, comparePolicyKeys)
	return keys
}

// confirmedACLs returns those of a request's ACLs that exist already, if that can matter to a mirror.
func (s *State) confirmedACLs(c CreateACLs) []PolicyKey {
	return slices.DeleteFunc(aclKeys(c.Bindings[:min(len(c.Bindings), maxACLs)]), func(key PolicyKey) bool {
		return !s.acls.Has(key.ACL) || c.Role == SiteAlone && s.origins[key] == nil
	})
}

// confirmedAbsent returns the ACLs that a writer's filters spell out and that it does not have.
func (s *State) confirmedAbsent(c DeleteACLs) (keys []PolicyKey) {
	for _, f := range c.Filters[:min(len(c.Filters), maxACLs)] {
		if !c.Role.writes() || f.Name == nil || f.Principal == nil {
			continue
		}
		b := access.Binding{Pattern: access.Pattern{Type: f.Type, Name: *f.Name, Kind: f.Kind}, Principal: *f.Principal,
			Host: *cmp.Or(f.Host, new("*")), Operation: f.Operation, Permission: f.Permission}
		if b.Check() == "" && !s.acls.Has(b) {
			keys = append(keys, PolicyKey{Kind: PolicyACL, ACL: b})
		}
	}
	return keys
}

// confirmedQuotas returns the quotas that a writer's request leaves as they are.
func (s *State) confirmedQuotas(c AlterQuotas) (keys []PolicyKey) {
	if !c.Role.writes() || c.DryRun {
		return nil
	}
	for _, e := range c.Entries[:min(len(c.Entries), maxQuotas)] {
		before := s.quotas[e.Entity]
		if _, problem := judgeQuota(e); problem == "" && slices.Equal(before.Limits, e.changed(before).Limits) {
			keys = append(keys, PolicyKey{Kind: PolicyQuota, Quota: e.Entity})
		}
	}
	return keys
}
