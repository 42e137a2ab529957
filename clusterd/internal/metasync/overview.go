package metasync

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/messages"
)

// Overview is the part of Describe that is cheap enough to poll: the tasks, suspended cleanups, unprotected topics,
// the principals that a failover would lock out, and the shared ACLs, quotas, users, topic defaults and broker limits that differ.
// It does not wait for the runner to catch up, and applies no ACLs.
func (s *Service) Overview(ctx context.Context, name core.MirrorName) (report, error) {
	if err := s.awaitStart(ctx); err != nil {
		return report{}, err
	}
	var resp report
	r, done := s.runner(name), make(chan struct{})
	s.env.Go(func() { // a slow step can hold the lock past the caller's deadline
		r.env.Lock(&r.mu)
		defer r.mu.Unlock()
		for _, t := range tasks {
			resp.Tasks = append(resp.Tasks, r.describeTask(t, access.Asker{}))
		}
		for _, t := range r.topics {
			if t.suspended {
				resp.Warnings = append(resp.Warnings, messages.DescribeMirrorMetadataResponseWarning{Topic: t.Name, CleanupSuspended: true})
			}
		}
		r.previewUnprotected(access.Asker{}, &resp)
		if r.active() {
			r.findLockedOut(r.Access, &resp)
			r.listDifferingPolicies(&resp)
			r.listDifferingDefaults(&resp)
			r.listDifferingLimits(&resp)
		}
		close(done)
	})
	if s.env.Wait(done, ctx.Done()) != 0 {
		return report{}, ctx.Err()
	}
	return resp, nil
}

func (r *runner) listDifferingPolicies(resp *report) {
	for _, t := range []task{taskACLs, taskUsers, taskQuotas} {
		first := len(resp.Differences)
		for key, reason := range r.policies.byTask[t].differs {
			resp.Differences = append(resp.Differences, policyDifference{Kind: string(t), Name: policyName(key), Text: reason})
		}
		slices.SortFunc(resp.Differences[first:], func(a, b policyDifference) int { return cmp.Compare(a.Name, b.Name) })
	}
}

// listDifferingDefaults finds them by the copies that inherit one. Topics that are created here after a move have no such pin.
func (r *runner) listDifferingDefaults(resp *report) {
	inherited := pins{}
	for _, t := range r.topics {
		if !t.follows() {
			continue
		}
		for name, value := range r.store.get(topicKey(t.Topic)).Pinned {
			inherited[name] = max(inherited[name], value) // the same one in any order
		}
	}
	local := r.Cluster.Brokers()[0].Layers(r.Cluster.Newest(), nil)
	for _, name := range siteNeutralSettings {
		if value, pinned := inherited[name]; pinned && value != local.Effective(name) {
			resp.Differences = append(resp.Differences, policyDifference{Kind: string(taskSettings), Name: name,
				Text: fmt.Sprintf("%.80q at the source, %.80q here", value, local.Effective(name))})
		}
	}
}

type policyDifference = messages.DescribeMirrorMetadataResponseDifference
