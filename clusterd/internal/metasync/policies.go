package metasync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
)

// policySync tracks which ACLs, quotas and credentials of the source still have to be stored here.
type policySync struct {
	local  cursor // in this cluster's own change log
	byTask map[task]*policyTask
}

type policyTask struct {
	all      bool
	dirty    map[controller.PolicyKey]bool
	skipped  map[controller.PolicyKey]string
	differs  map[controller.PolicyKey]string // the shared policies that stay different here, with the reason
	standby  bool                            // at the last attempt
	unstored bool                            // the last attempt did not reach the journal
	failure  error                           // describes what the last attempt could not copy
}

func newPolicySync() policySync {
	p := policySync{byTask: map[task]*policyTask{}}
	for t := range policyKinds {
		p.byTask[t] = &policyTask{dirty: map[controller.PolicyKey]bool{}, skipped: map[controller.PolicyKey]string{}, differs: map[controller.PolicyKey]string{}}
	}
	return p
}

func (p *policySync) changed(t task, policies policySet, complete bool) {
	p.byTask[t].all = p.byTask[t].all || complete
	for key := range policies {
		p.byTask[t].dirty[key] = true
	}
}

func (p *policySync) repair() {
	for _, t := range p.byTask {
		t.all = true
	}
}

// noticeLocalPolicies reconsiders the policies that an operator or another mirror changed here.
func (r *runner) noticeLocalPolicies() {
	changes, head, ok := r.since(r.policies.local)
	if r.policies.local = head; !ok {
		r.policies.repair()
	}
	for _, c := range changes {
		for t, kind := range policyKinds {
			if kind == c.policy.Kind {
				r.policies.byTask[t].dirty[c.policy] = true
			}
		}
	}
}

// syncPolicies acts only right after a read: an older listing could undo what a second mirror of the same source stored.
func (r *runner) syncPolicies(ctx context.Context, t task, justRead bool) error {
	p, source := r.policies.byTask[t], r.source.policies[t]
	if r.config.optional[t] {
		r.config.declined[t] = r.last.errs[t] != nil
	}
	if !r.config.enabled(t) || !r.active() || r.last.errs[t] != nil || r.last.policies[t] == nil {
		p.all, p.unstored = true, false
		clear(p.dirty)
		clear(p.differs)
		return nil
	}
	unchanged := !p.all && len(p.dirty) == 0
	if !justRead || unchanged && p.standby {
		return r.policyFailure(t)
	}
	standby, writer := r.pairRole()
	if unchanged && !standby {
		return r.policyFailure(t)
	}
	p.all = p.all || p.failure != nil || standby != p.standby
	for key := range p.dirty {
		p.all = p.all || isDeny(key) // it can decide about any ALLOW
	}
	for key := range source {
		if isDeny(key) {
			p.dirty[key] = true
		}
	}
	if p.all {
		clear(p.skipped)
		clear(p.differs)
		r.policies.changed(t, source, true)
		r.policies.changed(t, r.source.deleted[t], true)
	}
	cmd := r.policyCommand(t)
	cmd.Complete, cmd.Standby, cmd.Writer, cmd.TookOver = p.all, standby, writer, r.writesAfterTakeover()
	for key := range shell.Entries(r.env, p.dirty) {
		policy, reason := source[key], r.config.excludes(key)
		if !policy.Exists {
			policy = r.source.deleted[t][key]
		}
		policy.Key = key
		delete(p.skipped, key)
		delete(p.differs, key)
		if reason != "" && policy.Exists {
			p.skipped[key] = reason
		}
		cmd.Policies = append(cmd.Policies, controller.SourcePolicy{Policy: policy, Excluded: reason != ""})
	}
	reply, err := call(ctx, r.env, r.Cluster.ToController(), cmd)
	if p.unstored = err != nil; p.unstored {
		return err
	}
	maps.Copy(p.skipped, reply.Skipped)
	for key, reason := range reply.Differs {
		if r.config.excludes(key) == "" || p.dirty[key] { // the controller knows the filter only for the keys that it was sent
			p.differs[key] = reason
		}
	}
	p.standby = standby
	missing := 0
	for key := range reply.Failed {
		if isDeny(key) {
			missing++
			p.skipped[key] = "missing: " + p.skipped[key]
		}
	}
	p.all, p.failure = false, copyFailure(len(reply.Failed), missing, cmd.OpenUnlessNamed && t == taskACLs)
	clear(p.dirty)
	return r.policyFailure(t)
}

func (r *runner) policyCommand(t task) controller.MirrorPolicies {
	return controller.MirrorPolicies{Source: r.mirror.SourceCluster, Kind: policyKinds[t], Followed: r.followedClusters(t),
		OpenUnlessNamed: r.Access.On && r.Access.OpenUnlessNamed}
}

// policyFailure is nil for an optional task, whose entries that cannot be copied are only listed as skipped.
func (r *runner) policyFailure(t task) error {
	if r.config.optional[t] {
		return nil
	}
	return r.policies.byTask[t].failure
}

// pairRole returns neither role if the two sites each write topics that the other mirrors. A writer runs this sync only
// while its own mirror has patterns.
func (r *runner) pairRole() (standby, writer bool) {
	img := r.Cluster.Newest()
	var copies, writes, followed bool
	for _, t := range r.source.topics {
		switch {
		case img.Topics[t.id] == nil:
		case img.IsCopy(t.id):
			copies = true
		case !img.Sync[t.id].Fence.Moved:
			writes, followed = true, followed || t.isCopy
		}
	}
	// A source that was wiped has none of the topics that would show who writes.
	writer = !copies && (writes || r.awaitsTopics() && routing.HasWritableTopic(r.name, img, r.Cluster.Registrations()))
	return !followed && !writer, writer
}

// writesAfterTakeover reports whether a switchover or failover has made a topic of the mirror's source writable here, and it
// still is. Another mirror may have done that, such as the one of a failback.
func (r *runner) writesAfterTakeover() bool {
	img := r.Cluster.Newest()
	for id, m := range img.Mirrors {
		if m.Mirror == r.name && writesByTakeover(img, id) {
			return true
		}
	}
	for _, t := range r.source.topics {
		if writesByTakeover(img, t.id) && !t.isCopy {
			return true
		}
	}
	return false
}

func writesByTakeover(img *image.Image, id core.TopicID) bool {
	m := img.Mirrors[id]
	return m.Era > 0 && !m.Standby && !m.Deleted && !img.IsCopy(id) && !img.Sync[id].Fence.Moved
}

func isDeny(key controller.PolicyKey) bool {
	return key.Kind == controller.PolicyACL && key.ACL.Permission != access.Allow
}

// copyFailure names no entry, because users who may not describe ACLs see it too.
func copyFailure(failed, missingDenies int, open bool) error {
	if failed == 0 {
		return nil
	}
	what := fmt.Sprintf("entries of the source that cannot be copied: %d", failed)
	if missingDenies > 0 {
		what = fmt.Sprintf("DENY ACLs of the source that are missing here: %d; other ACLs withheld: %d", missingDenies, failed-missingDenies)
	}
	if open {
		what += "; allow.everyone.if.no.acl.found is true here, so access may be wider than at the source"
	}
	return fmt.Errorf("%s; clusterctl mirrors --describe gives the reasons", what)
}

// Failing reports whether the task's state is FAILING.
func (t TaskStatus) Failing() bool { return t.state == stateFailing }

// followedClusters lists the sources that some mirror takes this kind of policy from.
func (s *Service) followedClusters(t task) (clusters []core.ClusterID) {
	for _, status := range s.Tasks() {
		if status.Task == string(t) && status.Running() {
			clusters = append(clusters, status.source)
		}
	}
	return clusters
}

// excludes says why the mirror does not copy a policy, or returns "".
func (c Config) excludes(key controller.PolicyKey) string {
	switch {
	case key.Kind == controller.PolicyCredential && !c.users.match(key.User.User):
		return "not selected by " + UsersInclude
	case key.Kind != controller.PolicyACL:
		return ""
	case key.ACL.Pattern.Type == access.ClusterMirror:
		return "ACLs on mirrors apply to one cluster only"
	case !slices.ContainsFunc(c.acls, func(rule aclRule) bool { return rule.matches(key.ACL) }):
		return "not selected by " + ACLsInclude
	}
	return ""
}

func policyName(key controller.PolicyKey) string {
	switch key.Kind {
	case controller.PolicyACL:
		b, resource := key.ACL, "CLUSTER_MIRROR"
		if b.Pattern.Type != access.ClusterMirror {
			resource = kmsg.ACLResourceType(b.Pattern.Type).String()
		}
		return fmt.Sprintf("%s %s %s on %s:%s:%s from %s", kmsg.ACLPermissionType(b.Permission), b.Principal, kmsg.ACLOperation(b.Operation),
			resource, kmsg.ACLResourcePatternType(b.Pattern.Kind), b.Pattern.Name, b.Host)
	case controller.PolicyQuota:
		return strings.TrimSpace(quotaPart("user", key.Quota.User) + " " + quotaPart("client-id", key.Quota.Client))
	case controller.PolicyCredential:
	}
	return fmt.Sprintf("%s (%s)", key.User.User, key.User.Mechanism)
}

func quotaPart(kind string, name image.QuotaName) string {
	switch name.Kind {
	case image.QuotaNamed:
		return kind + "=" + name.Name
	case image.QuotaDefault:
		return kind + "=<default>"
	case image.QuotaAbsent:
	}
	return ""
}
